import assert from 'node:assert/strict'
import { it } from 'node:test'
import { runProgram } from '../../../test/support/filesystem/fuse-mounts.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { statusOf } from '../../system/process/processes.ts'
import { reapOrphans } from './orphans.ts'

it('zombies of orphaned processes are removed, and the ends of own children are still reported', async () => {
  reapOrphans(50)
  const { status, output } = await runProgram('sh', ['-c', 'sleep 0.3 >/dev/null 2>&1 & echo $!; exit 3'])
  assert.equal(status, 3)
  const orphan = Number(output)
  assert.equal(Number(statusOf(orphan)?.[1]), process.pid)
  await until('the zombie is removed', () => statusOf(orphan) === undefined)
})
