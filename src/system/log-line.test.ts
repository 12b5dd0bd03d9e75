import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { withoutTime, withTime } from './log-line.ts'

const LOG_LINE = join(import.meta.dirname, 'log-line.ts')

/** /dev/full answers every write as a disk that is full. @returns the status of a program whose output goes there */
function statusOf(program: string): number | null {
  const full = openSync('/dev/full', 'w')
  try {
    const code = `import { ignoreFullDisk, logWithTime } from ${JSON.stringify(LOG_LINE)}; ${program}`
    return spawnSync(process.execPath, ['--input-type=module', '-e', code], { stdio: ['ignore', full, full] }).status
  } finally {
    closeSync(full)
  }
}

it('a process continues when the disk is too full for its log', () => {
  const later = 'setTimeout(() => process.exit(7), 50)'
  assert.equal(statusOf(`logWithTime('a line'); ${later}`), 7)
  assert.equal(statusOf(`ignoreFullDisk(); process.stdout.write('a'); process.stderr.write('b'); ${later}`), 7)
})

it('each line of a message starts with the time', () => {
  const lines = withTime('failed\n    at $& run').split('\n')
  assert.deepEqual(lines.map(withoutTime), ['failed', '    at $& run'])
  for (const line of lines) assert(Math.abs(Date.parse(line.split(' ')[0] ?? '') - Date.now()) < 60_000)
})
