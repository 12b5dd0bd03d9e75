/** The file system of a folder, as the kernel describes it. */

import { closeSync, openSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { basename } from 'node:path'
import { readOrUndefined } from '../process/processes.ts'
import { powerCutRisk } from './file-system-durability.ts'
import { type Mount, mountOption, parseMountTable } from './mount-table.ts'

/** undefined if the folder does not exist, or the kernel provides no information, as in some sandboxes. */
export function mountOf(folder: string): Mount | undefined {
  return readOrUndefined(() => {
    const fd = openSync(folder, 'r')
    try {
      // Identified by number, because several mounts can have the same path.
      const id = Number(/^mnt_id:\s*(\d+)$/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))?.[1])
      return parseMountTable(readFileSync('/proc/self/mountinfo', 'utf8')).find((mount) => mount.id === id)
    } finally {
      closeSync(fd)
    }
  })
}

/** One line about the first of these folders where committed data may be lost in a power cut. */
export function durabilityProblem(folders: readonly string[]): string | undefined {
  for (const folder of folders) {
    const mount = mountOf(folder)
    if (mount === undefined) continue
    const upper = mountOption(mount, 'upperdir')
    const risk = powerCutRisk(mount, upper === undefined ? undefined : mountOf(upper))
    if (risk !== undefined) return `${folder} is on ${risk}`
  }
  return undefined
}

/**
 * Whether fdatasync(2) of any file flushes the device with the data of all files. `ext4_sync_file` and `xfs_file_fsync` do so if
 * the journal is on the same device. false if this is unknown.
 */
export function flushesOneDevice(mount: Mount): boolean {
  if (mount.type === 'xfs') return ['logdev', 'rtdev'].every((name) => mountOption(mount, name) === undefined)
  return /^ext[234]$/.test(mount.type) && !mount.options.includes('data=journal') && !hasJournalElsewhere(mount.device)
}

function hasJournalElsewhere(device: string): boolean {
  const name = readOrUndefined(() => basename(readlinkSync(`/sys/dev/block/${device}`)))
  if (name === undefined) return true
  // A journal is named after its device, followed by the number of its inode if it is a file in the file system.
  if (readOrUndefined(() => readdirSync('/proc/fs/jbd2'))?.some((journal) => journal.startsWith(`${name}-`)))
    return false
  return readOrUndefined(() => readFileSync(`/sys/fs/ext4/${name}/journal_task`, 'utf8').trim()) !== '<none>'
}
