import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { LoadReport } from '../../region/status/load-report.ts'
import { topText } from './top-text.ts'

const statement = { id: 'A', database: 'shop', user: 'ann', samples: 2, runningMs: 1, load: 1, waits: { CPU: 1 } }

const REPORT: LoadReport = {
  ...{ instance: 'shop-1', cluster: 'shop', role: 'writer', from: 0, to: 3, others: [] },
  ...{ load: 1, points: [0, null, 2], samplingInterval: 3, waits: [{ wait: 'CPU', load: 1 }] },
  statements: Array.from({ length: 50 }, () => ({ ...statement, text: `SELECT "\x1b[2J\n${'a'.repeat(200)}"` })),
  history: { seconds: 86_400, minutes: 1800, hours: 0, bytes: 200_000_000 },
}

describe('the screen of top', () => {
  const lines = topText(REPORT, '3s', { columns: 100, rows: 24 }).split('\n')

  it('says how far back the history goes, and that the interval has grown', () => {
    assert.deepEqual(lines.slice(1, 3), [
      'history: seconds since 1970-01-02 00:00:00, minutes since 1970-01-01 00:30:00 UTC, 200.0 MB',
      'samples were up to 3 s apart',
    ])
    assert.ok(lines.includes('    0 │ ·█'))
  })

  it('fits the terminal, and passes no control characters of statements on', () => {
    assert.equal(lines.length, 24)
    assert.ok(lines.every((line) => line.length <= 100))
    assert.match(lines.at(-1) ?? '', /CPU +SELECT "\?\[2J\?a+…$/)
  })
})
