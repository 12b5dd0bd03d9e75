import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { closeSync, existsSync, fstatSync, mkdirSync, mkdtempDisposableSync, openSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'

const moduleAt = (path: string): string => JSON.stringify(import.meta.resolve(path))
const PROGRAM = `
  import { homeAt } from ${moduleAt('../../host/home/home.ts')}
  import { print, tell } from ${moduleAt('../output/print.ts')}
  import { keepRegionLog } from ${moduleAt('./region-log.ts')}
  keepRegionLog(homeAt(process.argv[1]))
  print('a decision')
  tell('an error')`

const PLAIN = 'a decision\nan error\n'
const TIMED = /^\S+Z a decision\n\S+Z an error\n$/

/** @param file receives the output @returns that file and the log */
function run(file: string, { isJournal = false, hasLogs = true } = {}) {
  using home = mkdtempDisposableSync(join(tmpdir(), 'region-log-'))
  if (hasLogs) mkdirSync(join(home.path, 'logs'))
  const fd = openSync(join(home.path, file), 'a')
  const { dev, ino } = fstatSync(fd, { bigint: true })
  // Children of a service inherit the variable, also if their output goes elsewhere.
  const env = { ...process.env, JOURNAL_STREAM: isJournal ? `${dev}:${ino}` : '1:1' }
  execFileSync(process.execPath, ['--input-type=module', '-e', PROGRAM, home.path], { env, stdio: ['ignore', fd, fd] })
  closeSync(fd)
  const log = join(home.path, 'logs/region.log')
  return {
    output: readFileSync(join(home.path, file), 'utf8'),
    log: existsSync(log) ? readFileSync(log, 'utf8') : '',
  }
}

describe('region.log', () => {
  it('has each line once, with its time, if it is the output', () => {
    assert.match(run('logs/region.log').log, TIMED)
  })

  it('has a copy of what goes to the journal', () => {
    const { output, log } = run('journal', { isJournal: true })
    assert.equal(output, PLAIN)
    assert.match(log, TIMED)
  })

  it('is not written for other outputs, and is not needed for the journal', () => {
    assert.deepEqual(run('other'), { output: PLAIN, log: '' })
    assert.deepEqual(run('journal', { isJournal: true, hasLogs: false }), { output: PLAIN, log: '' })
  })
})
