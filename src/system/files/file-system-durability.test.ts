import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { powerCutRisk } from './file-system-durability.ts'
import { type Mount, mountOption, parseMountTable } from './mount-table.ts'

const TABLE = `22 1 254:0 / / rw,relatime - ext4 /dev/vda rw,discard
31 22 0:27 / /dev/shm rw,nosuid shared:4 master:1 - tmpfs tmpfs rw,size=24683728k
40 22 0:45 / /merged rw - overlay overlay rw,lowerdir=/low,upperdir=/with\\040space/upper,workdir=/work
`

const mounted = (type: string, options = 'rw', source = '/dev/sda1'): Mount => {
  const [mount] = parseMountTable(`1 1 8:1 / /x rw - ${type} ${source} ${options}`)
  assert(mount)
  return mount
}

describe('the mount table', () => {
  it('is parsed with any number of optional fields, and with spaces in paths', () => {
    const mounts = parseMountTable(TABLE)
    assert.deepEqual(
      mounts.map(({ id, device, type, source }) => [id, device, type, source]),
      [
        [22, '254:0', 'ext4', '/dev/vda'],
        [31, '0:27', 'tmpfs', 'tmpfs'],
        [40, '0:45', 'overlay', 'overlay'],
      ],
    )
    assert.equal(mountOption(mounts[2] as Mount, 'upperdir'), '/with space/upper')
    assert.equal(mountOption(mounts[0] as Mount, 'upperdir'), undefined)
  })
})

describe('whether committed data survives a power cut', () => {
  const safe: [type: string, options?: string][] = [
    ['ext4', 'rw,data=journal'],
    ['xfs', 'rw,logdev=/dev/sdb'],
    ['btrfs'],
    ['zfs'],
    ['overlay', 'rw,lowerdir=/a,upperdir=/b,workdir=/c'],
  ]
  for (const [type, options] of safe) {
    it(`${type} ${options ?? ''}: yes`, () => assert.equal(powerCutRisk(mounted(type, options)), undefined))
  }

  const unsafe: [why: RegExp, type: string, options?: string, source?: string][] = [
    [/in memory: all databases are lost/, 'tmpfs'],
    [/in memory/, 'ramfs'],
    [/in memory/, 'ext4', 'rw', '/dev/zram0'],
    [/"nobarrier"/, 'ext4', 'rw,nobarrier'],
    [/"barrier=0"/, 'ext3', 'rw,barrier=0'],
    [/ignores fsync/, 'overlay', 'rw,volatile'],
    [/only if the server/, 'nfs4', 'rw,vers=4.2'],
    [/only if the server/, 'fuse.sshfs'],
    [/only if the server/, 'virtiofs'],
    [/only if the server/, '9p'],
  ]
  for (const [why, type, options, source] of unsafe) {
    it(`${type} ${options ?? ''} ${source ?? ''}: no`, () =>
      assert.match(powerCutRisk(mounted(type, options, source)) ?? '', why))
  }

  it('depends on the underlying file system of an overlay', () => {
    const overlay = mounted('overlay', 'rw,upperdir=/b')
    assert.match(powerCutRisk(overlay, mounted('tmpfs')) ?? '', /in memory/)
    assert.equal(powerCutRisk(overlay, mounted('ext4')), undefined)
  })
})
