import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { RotatedLog } from './rotated-log.ts'

it('a rotated log keeps the newest lines in order, also when it is opened again', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-log-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'calls.log')
  for (let from = 0; from < 20; from += 5) {
    const log = new RotatedLog(path, { bytesMax: 16, keptMax: 2 })
    for (let i = from; i < from + 5; i++) log.write(`line ${i}`)
    log.close()
  }
  assert.deepEqual(readdirSync(folder).sort(), ['calls.log', 'calls.log.1', 'calls.log.2'])
  const lines = ['.2', '.1', ''].map((end) => readFileSync(path + end, 'utf8')).join('')
  assert.match(lines, /^line \d+\n(?:line \d+\n)*line 19\n$/)
  const numbers = [...lines.matchAll(/\d+/g)].map(([digits]) => Number(digits))
  assert.deepEqual(
    numbers,
    numbers.map((_, i) => 20 - numbers.length + i),
  )
})
