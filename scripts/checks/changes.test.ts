import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { recentChanges } from './changes.ts'

it('recent changes are those of the last six hours of commits, and uncommitted ones', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'borealis-checks-'))
  const cwd = directory.path
  const commit = (name: string, time: string): void => {
    const env = { ...process.env, GIT_COMMITTER_DATE: `2026-01-02T${time}:00Z` }
    const settings = ['-c', 'user.name=a', '-c', 'user.email=a@example.com', '-c', 'commit.gpgsign=false']
    writeFileSync(join(cwd, name), '')
    execFileSync('git', ['add', name], { cwd })
    execFileSync('git', [...settings, 'commit', '-qm', name], { cwd, env })
  }
  execFileSync('git', ['init', '--quiet'], { cwd })
  commit('a', '01:00')
  assert.equal(recentChanges(cwd).paths, undefined)
  commit('b', '09:00')
  commit('c', '12:00')
  writeFileSync(join(cwd, 'd'), '')
  assert.deepEqual(recentChanges(cwd).paths, ['b', 'c', 'd'])
  assert.deepEqual(recentChanges(cwd, 'HEAD').paths, ['d'])
  assert.throws(() => recentChanges(cwd, 'missing'), /missing is not a commit/)
})
