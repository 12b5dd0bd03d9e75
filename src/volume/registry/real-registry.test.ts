import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { MemoryRegistry } from '../../../test/support/fakes/memory-registry.ts'
import { connectLocally, listenLocally } from '../../ipc/local-stream.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { formatRegistryAddress, openRegistry } from './real-registry.ts'
import { type RegistryServer, serveRegistry } from './real-registry-server.ts'
import { type Registry, update } from './registry.ts'
import { SqliteRegistry } from './sqlite-registry.ts'

describe('the registry as a service', () => {
  let folder = ''
  let servers: RegistryServer[] = []
  const file = () => join(folder, 'the registry.sqlite')
  const socket = (name: string) => join(folder, `registry.${name}`)
  const open = (...names: string[]): Promise<Registry> => openRegistry(formatRegistryAddress(names.map(socket), file()))
  /** @param requests counts the servers that were asked */
  const serve = async (name: string, requests: string[] = []): Promise<RegistryServer> => {
    const server = await serveRegistry(socket(name), async () => {
      requests.push(name)
      return SqliteRegistry.open(file())
    })
    servers.push(server)
    return server
  }

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-registry-'))
    servers = []
  })
  afterEach(async () => {
    await Promise.all(servers.map((server) => server.close()))
    rmSync(folder, { recursive: true })
  })

  it('answers like the file, and says where storage nodes listen', async () => {
    const asked: string[] = []
    await serve('a', asked)
    const registry = await open('a')
    assert.equal(registry.sockets, folder)
    assert.equal(await registry.get('x'), undefined)
    assert.equal(await registry.cas('x', 0, '1'), true)
    assert.equal(await registry.cas('x', 0, '2'), false)
    await update(registry, 'y', () => 'ü\n'.repeat(100_000))
    const direct = SqliteRegistry.open(file())
    for (const key of ['x', 'y']) assert.deepEqual(await registry.get(key), await direct.get(key))
    assert.deepEqual(await registry.list(''), ['x', 'y'])
    assert.deepEqual(await registry.changes('', 1), await direct.changes('', 1))
    assert.deepEqual(asked, ['a'])
    direct.close()
  })

  it('reads changes from the file while a server of an earlier version runs', async () => {
    const changes = () => Promise.reject(new VolumeError('BadRequest', 'a request must be get, cas or list'))
    servers.push(await serveRegistry(socket('a'), async () => Object.assign(new MemoryRegistry(), { changes })))
    await (await openRegistry(file())).cas('x', 0, '1')
    assert.equal((await (await open('a')).changes('', 0)).count, 1)
  })

  it('is found at the next server when one has ended, and again when it has returned', async () => {
    const asked: string[] = []
    const first = await serve('a', asked)
    await serve('b', asked)
    const registry = await open('a', 'b')
    await registry.cas('x', 0, '1')
    await first.close()
    assert.equal((await registry.get('x'))?.value, '1')
    assert.deepEqual(asked, ['a', 'b'])
    await serve('a', asked)
    await Promise.all(servers.splice(1, 1).map((server) => server.close()))
    assert.equal((await registry.get('x'))?.value, '1')
    assert.deepEqual(asked, ['a', 'b', 'a'])
  })

  it('is found at the next server when one hangs', async () => {
    const hanging = createServer((client) => client.on('error', () => {}).resume())
    await listenLocally(hanging, socket('a'))
    await serve('b')
    const registry = await open('a', 'b')
    const values = await Promise.all(['x', 'y', 'z'].map((key) => update(registry, key, () => key)))
    assert.equal(values.length, 3)
    assert.deepEqual(await registry.list(''), ['x', 'y', 'z'])
    hanging.close()
  })

  it('is read from the file when no server answers, and when the address is a path', async () => {
    await (await open('a', 'b')).cas('x', 0, '1')
    assert.equal((await (await openRegistry(file())).get('x'))?.value, '1')
  })

  it('reports errors of the registry as they are', async () => {
    let opened = 0
    servers.push(
      await serveRegistry(socket('a'), async () => {
        if (++opened === 1) throw new VolumeError('Corrupt', 'the file is damaged')
        return new MemoryRegistry()
      }),
    )
    const registry = await open('a')
    await assert.rejects(registry.get('x'), { code: 'Corrupt', message: 'the file is damaged' })
    assert.equal(await registry.get('x'), undefined)
  })

  it('needs a valid address', async () => {
    await assert.rejects(openRegistry('tcp://somewhere'), { code: 'BadRequest' })
    await assert.rejects(openRegistry(`unix://${socket('a')}`), { code: 'BadRequest' })
  })

  it('disconnects clients that send something else', async () => {
    await serve('a')
    const client = connectLocally(socket('a')).on('error', () => {})
    const closed = new Promise((resolve) => client.once('close', resolve))
    client.resume().write('hello\n')
    await closed
  })
})
