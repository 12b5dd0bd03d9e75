import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { until } from '../../test/support/harness/waiting.ts'
import { identify } from '../system/process/process-identity.ts'
import { type ProcessOptions, SupervisedProcess } from './supervised-process.ts'

const folder = mkdtempSync(join(tmpdir(), 'borealis-daemon-'))
after(() => rmSync(folder, { recursive: true }))

function supervise(t: TestContext, script: string, options: Partial<ProcessOptions> = {}) {
  const events: string[] = []
  const daemon = new SupervisedProcess({
    command: () => ['sh', '-c', script],
    log: join(folder, 'log'),
    channel: { onLine: (line) => events.push(line) },
    onAdopted: () => events.push('adopted'),
    onFailure: (reason) => events.push(reason),
    ...options,
  })
  t.after(() => daemon.stop(0))
  daemon.start()
  const firstEvents = async (count: number): Promise<string[]> => {
    await until(`${count} events`, () => events.length >= count, 60_000)
    return events.slice(0, count)
  }
  return { daemon, events, firstEvents }
}

describe('a supervised process', () => {
  it('gets its input, and is restarted after its last line', async (t) => {
    const { firstEvents } = supervise(t, 'cat; exit 3', { input: () => 'secret\n' })
    assert.deepEqual(await firstEvents(3), ['secret', 'it ended with status 3', 'secret'])
  })

  it('is retried when it cannot be started', async (t) => {
    const { daemon, firstEvents } = supervise(t, '', { command: () => [join(folder, 'missing')] })
    await assert.rejects(daemon.launched, { code: 'ENOENT' })
    assert.match((await firstEvents(2))[1] ?? '', /ENOENT/)
  })

  it('is adopted, and replaced when it exits', async (t) => {
    const running = identify(spawn('sleep', ['600']).pid as number)
    const { daemon, firstEvents } = supervise(t, 'echo new; exec cat', { findRunning: async () => running })
    await daemon.launched
    assert.equal(daemon.pid, running?.pid)
    daemon.signal('SIGKILL')
    assert.deepEqual(await firstEvents(3), ['adopted', 'it ended', 'new'])
  })

  it('is stopped after it was adopted', async (t) => {
    const running = identify(spawn('sleep', ['600']).pid as number)
    const { daemon, events } = supervise(t, '', { findRunning: async () => running })
    await daemon.stop(60_000)
    assert.deepEqual([identify(running?.pid as number), daemon.pid, events], [undefined, undefined, ['adopted']])
  })

  it('is killed when it ignores a stop, and is not restarted', async (t) => {
    const { daemon, events, firstEvents } = supervise(t, 'trap "" TERM; echo ready; exec cat')
    await firstEvents(1)
    const pid = daemon.pid as number
    await daemon.stop(50)
    assert.deepEqual([identify(pid), daemon.state, events], [undefined, 'stopped', ['ready']])
  })

  it('is killed when it hangs, with more time for its start', async (t) => {
    const { daemon, firstEvents } = supervise(t, 'exec cat')
    await daemon.launched
    const checks = (count: number) => Array.from({ length: count }, () => daemon.killIfHung(1000, 1000, 3000))
    assert.deepEqual(checks(3), [undefined, undefined, undefined])
    daemon.ready()
    assert.deepEqual(checks(2), [undefined, 2000])
    assert.deepEqual(await firstEvents(1), ['it was ended by SIGKILL'])
  })

  it('gets messages on its control socket that were sent before it listened', async (t) => {
    const [socket, messages] = [join(folder, 'control'), [] as unknown[]]
    const code = `import { serveControl } from '${import.meta.resolve('./control-socket.ts')}'
      await serveControl('${socket}', (message, reply) => reply({ echo: message }), () => ({ hello: true }))`
    const { daemon } = supervise(t, '', {
      command: () => [process.execPath, '--input-type=module', '-e', code],
      channel: { socket, onMessage: (message) => messages.push(message) },
    })
    await daemon.launched
    daemon.send({ do: 'it' })
    await until('it has responded', () => messages.length === 2, 60_000)
    assert.deepEqual(messages, [{ hello: true }, { echo: { do: 'it' } }])
  })
})
