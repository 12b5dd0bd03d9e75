import assert from 'node:assert/strict'
import { mkdtempDisposableSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { findReason, lastLogMessage, linesSince, startupLog } from './log-folder.ts'

const AT = '2026-11-20 10:00:00.000 UTC'
const POSTMASTER = 12
const own = (text: string, pid = POSTMASTER): string => `${AT}::@:[${pid}]:00000:${text}`
const session = (text: string): string => `${AT}:127.0.0.1(40000):app@shop:[13]:28P01:${text}`

describe('the reason why an engine ended', () => {
  it('is a panic rather than its consequences', () => {
    const lines = [
      own('PANIC:  could not fsync file "global/pg_control"'),
      own('LOG:  server process (PID 9) was terminated by signal 6: Aborted'),
      own('FATAL:  the end'),
    ]
    assert.equal(findReason(lines, POSTMASTER), 'could not fsync file "global/pg_control"')
    assert.equal(findReason(lines.slice(1), POSTMASTER), 'server process (PID 9) was terminated by signal 6: Aborted')
    assert.equal(findReason(lines.slice(2), POSTMASTER), 'the end')
  })

  it('is not an error of a single session', () => {
    assert.equal(findReason([session('FATAL:  password authentication failed for user "app"')], POSTMASTER), undefined)
  })

  it('is found if there are other log formats as well', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'borealis-log-'))
    try {
      writeFileSync(join(folder, 'postgresql.log.2026-11-20-1000'), `${own('PANIC:  the end')}\n`)
      for (const form of ['csv', 'json']) writeFileSync(join(folder, `postgresql.log.2026-11-20-1000.${form}`), 'x\n')
      assert.equal(await lastLogMessage(folder, Date.UTC(2026, 10, 20), POSTMASTER), 'the end')
    } finally {
      rmSync(folder, { recursive: true })
    }
  })

  it('is the specific error in its configuration', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'borealis-log-'))
    try {
      const wrong = 'invalid value for parameter "TimeZone": "Nowhere"'
      const end = 'configuration file "/run/borealis.conf" contains errors'
      writeFileSync(startupLog(folder), `${AT} [7] LOG:  ${wrong}\n${AT} [7] FATAL:  ${end}\n`)
      assert.equal(await lastLogMessage(folder, 0, POSTMASTER), wrong)
      writeFileSync(startupLog(folder), `${AT} [7] FATAL:  ${end}\n`)
      assert.equal(await lastLogMessage(folder, 0, POSTMASTER), end)
    } finally {
      rmSync(folder, { recursive: true })
    }
  })

  it('is not taken from lines of an earlier start', () => {
    const lines = [
      '2026-11-20 09:59:59.999 UTC::@:[1]:LOG:  old',
      '\tdetail of the old',
      own('LOG:  new'),
      '\tits detail',
    ]
    assert.deepEqual(linesSince(lines, Date.UTC(2026, 10, 20, 10)), lines.slice(2))
    assert.deepEqual(linesSince(lines, Date.UTC(2026, 10, 20, 11)), [])
  })

  it('is never taken from user input', async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-log-'))
    const real = [
      own('FATAL:  could not read block 7', 14),
      own('LOG:  startup process (PID 14) exited with exit code 1'),
    ]
    const reasonOf = (lines: readonly string[]) => {
      writeFileSync(join(folder.path, 'postgresql.log.2026-11-20-1000'), lines.join('\n'))
      return lastLogMessage(folder.path, 0, POSTMASTER)
    }
    for (const forged of [
      session("STATEMENT:  SELECT 'PANIC:  forged'"),
      session(`ERROR:  ${own('PANIC:  forged')}`),
      session(`ERROR:  x\n\t${own('PANIC:  forged')}`),
      session('FATAL:  no such user').replace('app', 'PANIC: forged'),
      own('LOG:  forged was terminated by signal 9', 15),
      own('FATAL:  forged in a background worker', 15),
      own("DETAIL:  Failed process was running: SELECT 'LOG:  forged was terminated by signal 9'"),
    ])
      assert.equal(await reasonOf([...real, forged]), 'could not read block 7', forged)
    assert.equal(await reasonOf([session(`ERROR:  ${own('PANIC:  cut').padEnd(64 * 1024)}`)]), undefined)
    assert.equal(await reasonOf([session('PANIC:  could not write')]), 'could not write')
  })
})
