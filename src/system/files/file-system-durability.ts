/**
 * Determines from mount options whether committed data on a file system survives a power cut.
 * `docs/operate/host.md#file-systems` has the table for users.
 */
import type { Mount } from './mount-table.ts'

const IN_MEMORY = new Set(['tmpfs', 'ramfs', 'devtmpfs', 'hugetlbfs'])
/** Block devices that are memory. */
const MEMORY_DEVICE = /^\/dev\/z?ram\d/

/** File systems that another machine or program serves. It is unknown what fsync(2) does there. */
const SERVED = /^(?:nfs4?|cifs|smb3|9p|virtiofs|fuse(?:blk)?(?:\..*)?|vboxsf|prl_fs|afs|ncpfs)$/

/** Such mounts never flush the disk's cache. */
const NO_FLUSH = ['nobarrier', 'barrier=0', 'fsync_mode=nobarrier']

/**
 * Why committed data may be lost in a power cut; undefined if the file system keeps synced data.
 * @param below the file system that an overlay writes to, if known
 */
export function powerCutRisk(mount: Mount, below?: Mount): string | undefined {
  const { type, source, options } = mount
  if (IN_MEMORY.has(type) || MEMORY_DEVICE.test(source))
    return `${type} in memory: all databases are lost when this host stops`
  if (type === 'overlay') {
    if (options.includes('volatile'))
      return 'an overlay mounted with "volatile", which ignores fsync: a power cut can lose or damage all databases'
    return below && powerCutRisk(below)
  }
  const option = NO_FLUSH.find((each) => options.includes(each))
  if (option !== undefined)
    return `${type} mounted with "${option}": a power cut can lose committed data unless the disk's cache has a battery`
  if (SERVED.test(type))
    return `${type}: committed data survives a power cut only if the server of this file system writes it to disk on fsync`
  return undefined
}
