import assert from 'node:assert/strict'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { parseInstanceClass } from './instance-class.ts'
import { parseNumber, parsePath, parseStore } from './typed-values.ts'

describe('values of options', () => {
  it('can be numbers with or without the unit of the option', () => {
    const most = 100_000
    for (const [unit, texts, value] of [
      ['number', ['5', ' 5 ', '005'], 5],
      ['percent', ['50', '50%', '50 %'], 50],
      ['ms', ['250', '250ms', '250 MS', '0.25s'], 250],
      ['seconds', ['90', '90s', '1.5 min', '1m30s'], 90],
      ['mebibytes', ['2048', '2048MiB', '2 GiB', '2g', '2048mb'], 2048],
    ] as const)
      for (const text of texts) assert.equal(parseNumber('--x', text, { least: 1, most, unit }), value, text)
  })

  it('are refused when they are no such number, or out of range', () => {
    for (const text of ['', ' ', '0x5', '1e1', '-1', '1.5', '16', '5%', 'five'])
      assert.throws(() => parseNumber('--x', text, { least: 0, most: 15 }), {
        name: 'UsageError',
        message: /from 0 to 15/,
      })
    for (const text of ['512 pages', '1TiBB', '%'])
      assert.throws(() => parseNumber('--x', text, { least: 0, most: 2 ** 40, unit: 'mebibytes' }), /--x/, text)
  })

  it('can be instance classes in any case, and without the prefix', () => {
    for (const text of ['db.r6g.large', 'DB.R6G.Large', ' r6g.large'])
      assert.equal(parseInstanceClass(text), 'db.r6g.large')
    assert.throws(() => parseInstanceClass('huge'), { message: /^--class huge: unknown instance class/ })
  })

  it('can be folders of the user, URLs of files, and locations in S3', () => {
    assert.equal(parsePath('~/backups/'), join(homedir(), 'backups/'))
    assert.equal(parsePath('file:///srv/a%20b'), '/srv/a b')
    assert.equal(parsePath('backups'), join(process.cwd(), 'backups'))
    assert.equal(parseStore(' S3://Shop/daily/?region=eu-west-1'), 's3://Shop/daily/?region=eu-west-1')
    assert.equal(parseStore('/srv/backups/'), '/srv/backups')
  })
})
