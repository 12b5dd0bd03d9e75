// e2e: if-time
/** The real `promtool` checks the files of `deploy/`. `test/robustness/workloads/prometheus.ts` uses them with a running region. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { PANEL_QUERIES, PROMETHEUS_FOLDER } from '../../support/region/monitoring-files.ts'
import { PROMTOOL, prometheusProblem } from '../../support/region/prometheus.ts'

function promtool(...args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(PROMTOOL, args, { cwd: PROMETHEUS_FOLDER, encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
  return stdout
}

describe('promtool', { skip: await prometheusProblem() }, () => {
  it('accepts the configuration and its rules', () => {
    assert.match(promtool('check', 'config', 'prometheus.yml'), /SUCCESS: [1-9]\d+ rules found/)
  })

  it('finds that each alert fires after its delay, and not before', () => {
    assert.match(promtool('test', 'rules', 'alerts.test.yml'), /SUCCESS/)
  })

  it('accepts the queries of the dashboard', (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'borealis-dashboard-'))
    t.after(() => rmSync(folder, { recursive: true }))
    const rules = PANEL_QUERIES.map(({ query }, index) => ({ record: `panel:${index}`, expr: query }))
    writeFileSync(join(folder, 'panels.yml'), JSON.stringify({ groups: [{ name: 'panels', rules }] }))
    assert.match(promtool('check', 'rules', join(folder, 'panels.yml')), /SUCCESS: [1-9]\d+ rules found/)
  })
})
