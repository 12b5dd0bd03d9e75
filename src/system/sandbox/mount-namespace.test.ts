import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { createMountNamespace } from './mount-namespace.ts'
import type { Sandbox } from './sandbox-layout.ts'

const PROGRAMS = ['/usr', '/bin', '/lib', '/lib64']
const NOTHING: Sandbox = { readOnly: PROGRAMS, writable: [], hidden: [], temporary: [], links: {}, files: {} }

const canMount = spawnSync('unshare', ['--mount', 'true']).status === 0

describe('the mount namespace of a sandbox', { skip: !canMount && 'this user may not mount' }, () => {
  const base = realpathSync(mkdtempSync(join(tmpdir(), 'borealis-sandbox-')))
  after(() => rmSync(base, { recursive: true }))

  function run(sandbox: Partial<Sandbox>, script: string): string {
    const namespace = createMountNamespace({ ...NOTHING, ...sandbox })
    assert(namespace !== undefined)
    const args = ['--mount=/proc/self/fd/3', 'sh', '-c', `cd ${base}; ${script}`]
    const { stdout } = spawnSync('nsenter', args, { stdio: ['ignore', 'pipe', 'pipe', namespace], encoding: 'utf8' })
    closeSync(namespace)
    return stdout.trim().replaceAll('\n', ' ')
  }

  const whereWeAre = () => [readlinkSync('/proc/self/ns/mnt'), readlinkSync('/proc/self/cwd')]

  it('hides a home inside a read-only directory, except for its own paths, also through links', () => {
    for (const path of ['system/home/own', 'system/home/other', 'secrets'])
      mkdirSync(join(base, path), { recursive: true })
    writeFileSync(join(base, 'system/users'), 'all')
    symlinkSync('system/home', join(base, 'link'))
    const before = whereWeAre()
    const sandbox = {
      readOnly: [...PROGRAMS, join(base, 'system'), join(base, 'missing')],
      writable: [join(base, 'link/own')],
      hidden: [join(base, 'link')],
      files: { [join(base, 'system/users')]: 'one' },
    }
    const script = 'echo written >link/own/file; ls; ls link/; cat system/users; echo; touch new || echo refused'
    assert.equal(run(sandbox, script), 'link system own one refused')
    assert.equal(readFileSync(join(base, 'system/home/own/file'), 'utf8'), 'written\n')
    assert.equal(readFileSync(join(base, 'system/users'), 'utf8'), 'all')
    assert.deepEqual(whereWeAre(), before)
  })

  it('leaves this process where it was after an error', () => {
    const before = whereWeAre()
    assert.throws(() => createMountNamespace({ ...NOTHING, writable: [join(base, 'missing')] }), /ENOENT/)
    assert.deepEqual(whereWeAre(), before)
  })
})
