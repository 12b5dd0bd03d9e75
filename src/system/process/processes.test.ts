import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import { childrenOf, isAlive, killAll } from './processes.ts'

it('processes are killed before they can notice that their parent has ended', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-family-'))
  const heard = () => readdirSync(folder.path).filter((name) => name.startsWith('heard'))
  const ready = () => readdirSync(folder.path).filter((name) => name.startsWith('ready'))
  // Told by the kernel, as the engine's are by a pipe.
  const child = `trap 'mkdir ${folder.path}/heard$$' TERM; mkdir ${folder.path}/ready$$; while :; do sleep 5 & wait; done`
  const family = `for i in $(seq 20); do setpriv --pdeathsig TERM sh -c "${child.replaceAll('$', '\\$')}" & done; wait`
  const parent = spawn('sh', ['-c', family], { stdio: 'ignore' })
  const ended = once(parent, 'exit')
  await until('all of them are there', () => ready().length === 20)
  const pid = parent.pid as number
  const children = childrenOf(pid)
  const sleepers = children.flatMap(childrenOf)
  // As they are found: the oldest first.
  killAll([pid, ...children, ...sleepers])
  assert.deepEqual((await ended)[1], 'SIGKILL')
  await until('all of them are gone', () => ![...children, ...sleepers].some(isAlive))
  assert.deepEqual(heard(), [])
})
