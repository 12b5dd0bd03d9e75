import assert from 'node:assert/strict'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { DescribeDBClustersCommand } from '@aws-sdk/client-rds'
import { startApi } from '../../../test/support/api/api-server.ts'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import { createHome, homeAt } from '../../host/home/home.ts'
import type { HostAgent } from '../../host/interface/host-agent.ts'
import { BackupStores } from '../../jobs/snapshots/backup-stores.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import type { Barrier } from '../../system/barrier.ts'
import { SqliteRegistry } from '../../volume/registry/sqlite-registry.ts'
import { ask, type Handlers, serveCommands } from '../commands/control-socket.ts'
import { agentWithBarrier, registryWithBarrier } from './barriers.ts'

const root = mkdtempSync(join(tmpdir(), 'borealis-barriers-'))
after(() => rmSync(root, { recursive: true }))

function newHome(name: string) {
  const home = homeAt(join(root, name))
  createHome(home)
  return home
}

const active: Barrier = async () => {}
const replaced: Barrier = () => Promise.reject(new Error('no longer the active manager'))

describe('a manager that was replaced', () => {
  it('sends no request to an agent', async () => {
    const sent: string[] = []
    const agent = { request: async (operation: string) => void sent.push(operation) } as unknown as HostAgent
    await assert.rejects(agentWithBarrier(agent, replaced).request('endInstances', {}), /no longer/)
    await agentWithBarrier(agent, active).request('prepareInstance', {})
    assert.deepEqual(sent, ['prepareInstance'])
  })

  it('does not change the registry', async () => {
    const registry = SqliteRegistry.open(newHome('registry').registry)
    await assert.rejects(registryWithBarrier(registry, replaced).cas('key', 0, 'late'), /no longer/)
    assert.ok(await registryWithBarrier(registry, active).cas('key', 0, 'in time'))
    registry.close()
  })

  it('answers no request of the API from what it knows', async () => {
    await using api = await startApi({}, undefined, replaced)
    for (const input of [{}, { DBClusterIdentifier: 'missing' }])
      await assert.rejects(api.client.send(new DescribeDBClustersCommand(input)), { name: 'ServiceUnavailable' })
  })

  it('answers no command from what it knows', async (t) => {
    const home = newHome('commands')
    const handlers = { ready: async () => [], patch: () => Promise.reject(new Error('unknown')) } as unknown as Handlers
    const server = await serveCommands(home, handlers, undefined, replaced)
    t.after(() => server.close())
    await assert.rejects(ask(home, 'ready', {}), /no longer/)
    await assert.rejects(ask(home, 'patch', { name: 'x' }), /no longer/)
  })
})

describe('backups in a folder', () => {
  function region(name: string) {
    const { database } = ControlStore.open(':memory:')
    createControlTables(database)
    return (machine: string, configured?: string, barrier = active) => {
      const home = newHome(`${name}-${machine}`)
      return new BackupStores({ home, database, region: 'one', configured, manager: { machine, barrier } })
    }
  }

  it('are not changed by a manager that was replaced', async () => {
    const managerOn = region('replaced')
    await (await managerOn('host-1').open('home')).create('data/a', Uint8Array.of(1))
    const store = await managerOn('host-1', undefined, replaced).open('home')
    await assert.rejects(store.create('data/b', Uint8Array.of(2)), /no longer/)
    await assert.rejects(store.replace('data/a', Uint8Array.of(2)), /no longer/)
    await assert.rejects(store.delete(['data/a']), /no longer/)
    assert.deepEqual([await Array.fromAsync(store.list('data/')), [...(await store.read('data/a'))]], [['data/a'], [1]])
  })

  it('are refused on other hosts when they are in the first home, until it was copied to a shared store', async () => {
    const managerOn = region('home')
    const first = managerOn('host-1')
    await first.writable('home')
    const second = managerOn('host-2')
    const refusal = { code: 'BadLocation', message: /in the home of host-1/ }
    await assert.rejects(second.readable('home'), refusal)
    await assert.rejects(second.writable('home'), refusal)
    assert.match(second.warning ?? '', refusal.message)

    const shared = join(root, 'shared')
    cpSync(first.locationOf('home'), shared, { recursive: true })
    assert.equal((await managerOn('host-2', shared).readable('home')).store.location, shared)
  })

  it('are not taken for lost by a host that has another folder with that path', async () => {
    const managerOn = region('folder')
    const folder = join(root, 'folder')
    mkdirSync(folder)
    await managerOn('host-1', folder).openCurrent()
    await managerOn('host-2', folder).openCurrent()
    rmSync(folder, { recursive: true })
    mkdirSync(join(folder, 'lost+found'), { recursive: true })
    const third = managerOn('host-3', folder)
    const refusal = { code: 'BadLocation', message: /of host-3 does not have the backups/ }
    await assert.rejects(third.readable(folder), refusal)
    await assert.rejects(third.openCurrent(), refusal)
    assert.deepEqual(readdirSync(folder), ['lost+found'])
  })
})
