import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { until } from '../../test/support/harness/waiting.ts'
import { isAlive } from '../system/process/processes.ts'
import { type ChildOptions, describeExit, HangDetector, startChild } from './child.ts'

const folder = mkdtempSync(join(tmpdir(), 'borealis-child-'))
after(() => rmSync(folder, { recursive: true }))

const argsFor = (code: string): string[] => [
  '--input-type=module',
  '-e',
  `import { connectToParent, startChild } from '${import.meta.resolve('./child.ts')}'; ${code}`,
]

function start(code: string, options: Partial<ChildOptions<unknown>> = {}) {
  const messages: unknown[] = []
  return { messages, ...startChild({ args: argsFor(code), onMessage: (each) => messages.push(each), ...options }) }
}

describe('a child', () => {
  it('gets messages that were sent while it loaded, and its last one precedes its exit', async () => {
    const log = join(folder, 'log')
    const { send, exited, messages } = start(
      `console.error('started')
      const send = connectToParent(({ chars }) => send('x'.repeat(chars), () => process.exit(3)))`,
      { log },
    )
    send({ chars: 1 << 20 })
    assert.equal(describeExit(await exited, 'LOG'), 'has ended (status 3): see LOG')
    assert.deepEqual(messages, ['x'.repeat(1 << 20)])
    assert.match(readFileSync(log, 'utf8'), /^started$/m)
    send({ chars: 1 })
  })

  for (const [when, code] of Object.entries({
    runs: 'connectToParent(() => {})(process.pid)',
    loads: `process.send(process.pid)
      await new Promise((resolve) => process.once('disconnect', resolve))
      connectToParent(() => {})`,
  }))
    it(`exits when its parent is killed while it ${when}`, async (t) => {
      const args = JSON.stringify(argsFor(`setInterval(() => {}, 1000); ${code}`))
      const parent = start(`startChild({ args: ${args}, onMessage: connectToParent(() => {}) })`)
      t.after(parent.kill)
      await until('the child runs', () => parent.messages.length > 0, 60_000)
      const pid = parent.messages[0] as number
      assert.equal(isAlive(pid), true)
      parent.kill()
      await until('the child has exited', () => !isAlive(pid))
    })

  it('exchanges lines with a parent of an earlier release, and exits when its input ends', async (t) => {
    const code = `const send = connectToParent(({ n }) => send(n + 1), () => process.exit(3), ';\\n')`
    const child = spawn(process.execPath, argsFor(code), { stdio: ['pipe', 'pipe', 'inherit'] })
    t.after(() => child.kill('SIGKILL'))
    const closed = once(child, 'close')
    child.stdin.end('{"n":1}\n{"n":5}\n')
    assert.equal((await child.stdout.toArray()).join(''), '2;\n6;\n')
    assert.deepEqual(await closed, [3, null])
  })

  it('is killed when it sends nothing', async () => {
    const { exited } = start('connectToParent(() => {})', { silentMsMax: 500 })
    assert.deepEqual(await exited, { hasRun: true, how: 'SIGKILL' })
  })

  it('reports that it cannot be started', async () => {
    const { send, exited } = start('', { wrapper: [join(folder, 'missing')] })
    send({})
    assert.match(describeExit(await exited, ''), /^cannot be started: .*ENOENT/)
  })
})

it('a hang is detected by the first check above the limit, counted from the last sign of life', () => {
  const detector = new HangDetector()
  const checks = (count: number) => Array.from({ length: count }, () => detector.check(1000, 2000))
  assert.deepEqual(checks(2), [undefined, undefined])
  detector.reset()
  assert.deepEqual(checks(4), [undefined, undefined, 3000, undefined])
})

describe('an untrusted child', () => {
  it('exchanges messages, and writes only single lines to the log, through its parent', async () => {
    const lines: string[] = []
    const { send, exited, messages } = start(
      `console.error('a\\rb\\nc'); const send = connectToParent((message) => send(message, () => process.exit(3)))`,
      { untrusted: { log: (line) => lines.push(line) } },
    )
    // Node's own channel would interpret this message.
    const message = { cmd: 'NODE_HANDLE_ACK', text: 'ä\n'.repeat(1 << 16) }
    send(message)
    assert.equal((await exited).how, 'status 3')
    assert.deepEqual([messages, lines], [[message], ['a?b', 'c']])
    send(message)
  })

  it('is killed for a message that is not JSON or is too long', async () => {
    for (const text of [`'{\\n1\\n'`, `'1'.repeat(1 << 23)`]) {
      const lines: string[] = []
      const { exited, messages } = start(
        `setInterval(() => {}, 1000); process.stdout.on('error', () => {}).write(${text})`,
        {
          untrusted: { log: (line) => lines.push(line) },
        },
      )
      assert.equal((await exited).how, 'SIGKILL')
      assert.deepEqual([messages, lines], [[], ['it has sent a malformed message']])
    }
  })
})
