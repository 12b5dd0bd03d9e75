import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { trimCarriageReturns } from './environment.ts'
import { homeAt } from './home.ts'

const BOREALIS = join(import.meta.dirname, '..', '..', '..', 'bin', 'borealis')

describe('a carriage return at the end of a variable', () => {
  const trimmed = (env: NodeJS.ProcessEnv) => {
    trimCarriageReturns(env)
    return env
  }

  it('is removed from those of Borealis and AWS', () => {
    const env = { BOREALIS_WRITE_BACK: 'off\r', AWS_REGION: 'eu-west-1\r', BOREALIS_ACCOUNT: '\r', IFS: '\r' }
    assert.deepEqual(trimmed(env), {
      BOREALIS_WRITE_BACK: 'off',
      AWS_REGION: 'eu-west-1',
      BOREALIS_ACCOUNT: '',
      IFS: '\r',
    })
  })

  it('does not name another home', () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'borealis-environment-'))
    const status = (home: string) =>
      spawnSync(process.execPath, [BOREALIS, 'status'], {
        env: { ...process.env, BOREALIS_HOME: home },
        encoding: 'utf8',
      }).stderr
    assert(status(directory.path).includes(directory.path))
    assert.equal(status(`${directory.path}\r`), status(directory.path))
  })

  it('stays for a home that was created with it, unless that is ambiguous', () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'borealis-environment-'))
    const clean = join(directory.path, 'home')
    mkdirSync(homeAt(`${clean}\r`).region, { recursive: true })
    assert.deepEqual(trimmed({ BOREALIS_HOME: `${clean}\r` }), { BOREALIS_HOME: `${clean}\r` })
    mkdirSync(homeAt(clean).region, { recursive: true })
    assert.throws(() => trimmed({ BOREALIS_HOME: `${clean}\r` }), /home\\r" and ".*home" are both homes/)
  })
})
