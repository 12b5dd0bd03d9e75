import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { createHome, homeAt, instanceFolder } from '../home/home.ts'
import { EngineAccounts, type HostIds, thisHost } from './engine-accounts.ts'

const isRoot = process.getuid?.() === 0
const skip = isRoot ? false : 'engines of an ordinary user run as that user'

class TestHost implements Disposable {
  readonly home = homeAt(mkdtempSync(join(tmpdir(), 'borealis-accounts-')))
  used = new Set<number>()
  idsMax = 2 ** 32 - 2
  hasSystemd = false
  readonly ids = (): HostIds => ({
    isMapped: (id) => id <= this.idsMax,
    hasSystemd: this.hasSystemd,
    used: () => this.used,
    random: (count) => Math.floor(Math.random() * count),
  })

  constructor() {
    createHome(this.home)
  }

  /** Returns the id that a newly started region gives to a volume. */
  idOf(volume: string): number {
    const account = new EngineAccounts(this.home, this.ids).accountFor(volume)
    assert(account !== undefined && account.uid === account.gid)
    return account.uid
  }

  /** An instance of a cluster has been started. */
  instance(name: string, volume: string): void {
    mkdirSync(instanceFolder(this.home, name))
    writeFileSync(join(instanceFolder(this.home, name), 'settings.json'), JSON.stringify({ volume }))
  }

  [Symbol.dispose](): void {
    rmSync(this.home.root, { recursive: true })
  }
}

describe('the users of engines', { skip }, () => {
  it('are different for each cluster, and stay the same', () => {
    using host = new TestHost()
    const volumes = Array.from({ length: 50 }, (_, i) => `vol-${i}`)
    const ids = volumes.map((volume) => host.idOf(volume))
    assert.equal(new Set(ids).size, volumes.length)
    assert.deepEqual(
      volumes.map((volume) => host.idOf(volume)),
      ids,
    )
    assert(ids.every((id) => id >= 2_010_000_000 && id < 2 ** 31))
  })

  it('are not ids that other programs on the host use', () => {
    using host = new TestHost()
    host.idsMax = 65_535
    host.used = new Set(Array.from({ length: 533 }, (_, i) => 65_000 + i))
    assert.equal(host.idOf('vol-1'), 65_533)
  })

  it('are not in the range of systemd’s dynamic users', () => {
    using host = new TestHost()
    host.idsMax = 65_535
    host.hasSystemd = true
    for (let i = 0; i < 13; i++) assert(host.idOf(`vol-${i}`) >= 65_520)
  })

  it('are used again in small containers when their cluster has left no files; otherwise a start fails', () => {
    using host = new TestHost()
    host.idsMax = 65_535
    host.hasSystemd = true
    const ids = Array.from({ length: 13 }, (_, i) => {
      host.instance(`db-${i}`, `vol-${i}`)
      return host.idOf(`vol-${i}`)
    })
    assert.equal(new Set(ids).size, 13)
    assert(!ids.includes(65_525), 'that of files within volumes')
    assert.throws(() => host.idOf('vol-new'), /no user id is left for the engine: .* only 65520 to 65533/)
    rmSync(instanceFolder(host.home, 'db-4'), { recursive: true })
    assert.equal(host.idOf('vol-new'), ids[4])
    host.instance('db-new', 'vol-new')
    // The cluster that had it gets another one when there is any.
    assert.throws(() => host.idOf('vol-4'), /no user id is left/)
    assert.equal(host.idOf('vol-5'), ids[5])
  })

  it('are replaced when the home was moved to a container with fewer ids', () => {
    using host = new TestHost()
    const before = host.idOf('vol-1')
    host.idsMax = 65_535
    const now = host.idOf('vol-1')
    assert(now !== before && now < 65_534)
    assert.equal(host.idOf('vol-1'), now)
  })

  it('are not replaced when their file cannot be read', () => {
    using host = new TestHost()
    host.idOf('vol-1')
    const content = readFileSync(host.home.accounts, 'utf8').replace('"format": 1', '"format": 2')
    writeFileSync(host.home.accounts, content)
    assert.throws(() => host.idOf('vol-1'), /format 2/)
  })

  it('are read from the real host', () => {
    const host = thisHost()
    assert(host.isMapped(0))
    assert(host.used().has(0))
  })
})
