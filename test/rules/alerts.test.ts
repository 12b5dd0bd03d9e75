/** The alert rules and the dashboard agree with the code and the manual. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { readPrometheusFile, USED_METRICS } from '../support/region/monitoring-files.ts'
import { root } from './source-file.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const all = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, found = '']) => found)

describe('alerts', () => {
  const rules = readPrometheusFile('alerts.yml')
  const names = all(rules, /- alert: (\w+)/g)

  it('and the dashboard use only metrics that Borealis exports', () => {
    const sources = globSync('src/**/*{metrics,prometheus}*.ts', { cwd: root }).filter(
      (path) => !path.endsWith('.test.ts'),
    )
    const exported = new Set(sources.flatMap((path) => all(read(path), /'(borealis_\w+)'/g)))
    assert.ok(USED_METRICS.size > 20)
    assert.deepEqual([...USED_METRICS.difference(exported)], [])
  })

  it('each have a runbook, and name it', () => {
    assert.deepEqual(all(read('docs/operate/alerts.md'), /^### (Borealis\w+)$/gm), names)
    assert.deepEqual(
      all(rules, /runbook: docs\/operate\/alerts\.md#(\w+)/g),
      names.map((name) => name.toLowerCase()),
    )
  })

  it('each have a test in which they fire', () => {
    const tested = all(readPrometheusFile('alerts.test.yml'), /alertname: (\w+)\n.*\n +exp_alerts:\n/g)
    assert.deepEqual(new Set(tested), new Set(names))
  })
})
