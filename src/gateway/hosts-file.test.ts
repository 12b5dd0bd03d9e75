import assert from 'node:assert/strict'
import {
  chownSync,
  linkSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { type BlockOwner, replaceBlock } from './hosts-block.ts'
import { writeHostsFile } from './hosts-file.ts'

const OWNER: BlockOwner = { hash: 'k3j9x0q2m4zt', home: '/root/.borealis' }
const ENTRIES = [{ name: 'a.example', address: '127.20.0.2' }]
/** A file without a newline at the end, and with a byte that is not UTF-8. */
const HOSTS = Buffer.from('127.0.0.1 localhost\n# caf\xe9', 'latin1')
const WITH_BLOCK = replaceBlock(HOSTS, OWNER, ENTRIES)

class Folder implements Disposable {
  readonly path = mkdtempSync(join(tmpdir(), 'borealis-hosts-'))
  readonly hosts = join(this.path, 'hosts')
  constructor() {
    writeFileSync(this.hosts, HOSTS, { mode: 0o664 })
  }
  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true })
  }
}

describe('a hosts file', () => {
  it('is replaced by a file with the same owner and mode, leaving no other files', async () => {
    using folder = new Folder()
    // A new file would belong to this user; the test detects that only as root.
    if (process.getuid?.() === 0) chownSync(folder.hosts, 65_534, 65_533)
    const { ino, mode, uid, gid } = statSync(folder.hosts)
    await writeHostsFile(folder.hosts, OWNER, ENTRIES)
    const after = statSync(folder.hosts)
    assert.deepEqual(readFileSync(folder.hosts), WITH_BLOCK)
    assert.deepEqual([after.mode, after.uid, after.gid], [mode, uid, gid])
    assert.notEqual(after.ino, ino)
    await writeHostsFile(folder.hosts, OWNER, [])
    assert.deepEqual(readFileSync(folder.hosts), HOSTS)
    assert.deepEqual(readdirSync(folder.path), ['hosts'])
  })

  it('is not written when it has the names already', async () => {
    using folder = new Folder()
    await writeHostsFile(folder.hosts, OWNER, ENTRIES)
    const { ino } = statSync(folder.hosts)
    await writeHostsFile(folder.hosts, OWNER, ENTRIES)
    assert.equal(statSync(folder.hosts).ino, ino)
  })

  it('is overwritten in place when only addresses change, whatever their lengths', async () => {
    using folder = new Folder()
    await writeHostsFile(folder.hosts, OWNER, ENTRIES)
    const { ino } = statSync(folder.hosts)
    for (const address of ['127.20.0.3', '127.200.100.250', '1.2.3.4']) {
      const entries = [{ name: 'a.example', address }]
      assert.equal(await writeHostsFile(folder.hosts, OWNER, entries), true)
      assert.deepEqual(readFileSync(folder.hosts), replaceBlock(HOSTS, OWNER, entries))
    }
    assert.equal(statSync(folder.hosts).ino, ino)
    assert.deepEqual(readdirSync(folder.path), ['hosts'])
  })

  it('with hard links is written in place, so that all names keep the same contents', async () => {
    using folder = new Folder()
    const other = join(folder.path, 'other')
    linkSync(folder.hosts, other)
    const { ino } = statSync(folder.hosts)
    await writeHostsFile(folder.hosts, OWNER, ENTRIES)
    assert.deepEqual([statSync(folder.hosts).ino, statSync(other).ino], [ino, ino])
    assert.deepEqual(readFileSync(other), WITH_BLOCK)
    await writeHostsFile(other, OWNER, [])
    assert.deepEqual(readFileSync(folder.hosts), HOSTS)
  })

  it('is changed at the target of a symbolic link', async () => {
    using folder = new Folder()
    const link = join(folder.path, 'link')
    symlinkSync('hosts', link)
    await writeHostsFile(link, OWNER, ENTRIES)
    assert.ok(lstatSync(link).isSymbolicLink())
    assert.deepEqual(readFileSync(folder.hosts), WITH_BLOCK)
  })

  it('gets the blocks of all regions that change it concurrently', async () => {
    using folder = new Folder()
    const owners = Array.from({ length: 8 }, (_, i) => ({ ...OWNER, hash: `region${i}` }))
    for (let round = 0; round < 10; round++) {
      await Promise.all(owners.map((owner) => writeHostsFile(folder.hosts, owner, ENTRIES)))
      const text = readFileSync(folder.hosts, 'latin1')
      for (const { hash } of owners) assert.equal(text.split(`# BEGIN borealis ${hash}:`).length, 2, hash)
      await Promise.all(owners.map((owner) => writeHostsFile(folder.hosts, owner, [])))
      assert.deepEqual(readFileSync(folder.hosts), HOSTS)
    }
  })

  it('is complete for concurrent readers', async () => {
    using folder = new Folder()
    let done = false
    const read = (async () => {
      const seen = new Set<string>()
      while (!done) seen.add(await readFile(folder.hosts, 'latin1'))
      return seen
    })()
    for (let i = 0; i < 20; i++) await writeHostsFile(folder.hosts, OWNER, i % 2 === 0 ? ENTRIES : [])
    done = true
    for (const text of await read)
      assert.ok(
        [HOSTS, WITH_BLOCK].some((each) => each.toString('latin1') === text),
        text,
      )
  })

  it('can be changed after a region was killed while changing it', async () => {
    using folder = new Folder()
    writeFileSync(`${folder.hosts}.borealis-next`, 'half of')
    await writeHostsFile(folder.hosts, OWNER, ENTRIES)
    assert.deepEqual(readFileSync(folder.hosts), WITH_BLOCK)
    assert.deepEqual(readdirSync(folder.path), ['hosts'])
  })

  it('causes an error when it is missing or not writable', async () => {
    using folder = new Folder()
    await assert.rejects(writeHostsFile(join(folder.path, 'none'), OWNER, ENTRIES), { code: 'ENOENT' })
    // Not even root can write this file; the error depends on the kernel.
    await assert.rejects(
      writeHostsFile('/proc/version', OWNER, ENTRIES),
      ({ code }: NodeJS.ErrnoException) => code !== undefined,
    )
  })
})
