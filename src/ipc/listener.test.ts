import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, mkdtempDisposableSync } from 'node:fs'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import { until } from '../../test/support/harness/waiting.ts'
import { dial } from './dial.ts'
import { Listener } from './listener.ts'
import { connectLocally } from './local-stream.ts'

const greet = (client: Socket): void => void client.resume().end('hello')

describe('a listener', () => {
  it('reports a port that is in use, and listens when it is free', async (t) => {
    const other = createServer().listen(0, '127.0.0.1')
    await once(other, 'listening')
    const address = { address: '127.0.0.1', port: (other.address() as AddressInfo).port }
    const states: string[] = []
    const listener: Listener = new Listener(address, greet, { onChange: () => states.push(listener.state) })
    t.after(() => listener.close())
    await until('it has failed', () => listener.problem?.includes('EADDRINUSE') === true)
    other.close()
    await until('it listens', () => listener.problem === null)
    assert.deepEqual(states, ['failed', 'listening'])
    assert.equal(await text(dial(address)), 'hello')
  })

  it('takes a Unix socket over when its owner has closed it, and removes it', async (t) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-listener-'))
    const path = join(folder.path, 'socket')
    const [first, second] = [new Listener(path, () => {}), new Listener(path, greet)]
    t.after(() => second.close())
    await until('the second has failed', () => first.state === 'listening' && second.state === 'failed')
    first.close()
    await until('it listens', () => second.state === 'listening')
    assert.equal(await text(connectLocally(path)), 'hello')
    second.close()
    await until('the socket is removed', () => !existsSync(path))
  })
})
