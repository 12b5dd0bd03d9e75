/**
 * Ensures that a reader is only promoted in place with exactly its writer's visibility maps (docs/spec/promotion.md).
 *
 * A row lock logs that it clears ALL_FROZEN only if the writer's own map has that bit (`heap_lock_tuple`). A copy of the map with
 * more bits therefore becomes wrong, and any crash recovery can lose bits.
 */
import { constants } from 'node:fs'
import { below, readPart, statEntry, withFile } from '../../../system/files/confined-files.ts'
import { replaceOwned } from '../../../system/files/owned-files.ts'
import type { Account } from '../../../system/process/account.ts'
import type { DataFiles } from '../../interface/file-rules.ts'
import { isRecovered, lastCheckpoint, redoStart, walFileBytes } from './control-file.ts'
import { readControlFile } from './data-directory.ts'
import { hasRightChecksum, setChecksum } from './page-checksum.ts'
import { openWal, readControl, readWal } from './redo-ahead.ts'
import { FILE_PAGES, type PageReference, WalBlocks } from './wal-blocks.ts'

/** A copy of the control file with which a reader has started, in its overlay. */
const READER_START = 'borealis.reader_start'
/** A copy of the control file before the last crash recovery that kept its timeline, in the volume. */
const RECOVERY_START = 'borealis.recovery_start'

const PAGE_BYTES = 8192

/** `pd_lsn`: the upper half comes first. */
export function pageLsn(page: Uint8Array): number {
  const header = new DataView(page.buffer, page.byteOffset)
  return header.getUint32(0, true) * 2 ** 32 + header.getUint32(4, true)
}

async function lowerPageLsn(directory: string, reference: PageReference, lsn: number): Promise<void> {
  const [path, offset] = [below(directory, reference.file), reference.page * PAGE_BYTES]
  const block = Number(reference.file.split('.')[1] ?? 0) * FILE_PAGES + reference.page
  // The table may have been dropped or truncated later.
  if (((await statEntry(path))?.size ?? 0) < offset + PAGE_BYTES) return
  await withFile(path, constants.O_RDWR, async (file) => {
    const page = await readPart(file, offset, PAGE_BYTES)
    if (pageLsn(page) <= lsn || !hasRightChecksum(page, block)) return
    page.writeUInt32LE(Math.floor(lsn / 2 ** 32), 0)
    page.writeUInt32LE(lsn % 2 ** 32, 4)
    setChecksum(page, block)
    await file.write(page, 0, PAGE_BYTES, offset)
  })
}

/**
 * Makes the first recovery of a reader lose no bits. Redo clears bits whatever the LSN of the map's page, but sets them only in
 * an older page (`heap_xlog_visible`). With the LSN of the redo point, a page gets all changes again, in their order.
 * @returns the timeline on which the reader has its writer's maps; undefined if it may never have them
 */
export async function prepareReaderMaps(directory: string, account: Account | undefined): Promise<number | undefined> {
  const control = await readControlFile(directory)
  if (!isRecovered(control)) return undefined
  const redo = redoStart(control)
  if (redo !== undefined) {
    const wal = await readWal(await openWal(directory), new WalBlocks(redo), walFileBytes(control))
    for (const page of wal.pages) if (page.file.includes('_vm')) await lowerPageLsn(directory, page, redo)
  }
  await replaceOwned(below(directory, READER_START), control, account)
  return lastCheckpoint(control).timeline
}

/** Call it before a writer's crash recovery that does not end by promotion, and so leaves no other trace. */
export async function recordRecovery(directory: string, account: Account | undefined): Promise<void> {
  await replaceOwned(below(directory, RECOVERY_START), await readControlFile(directory), account)
}

/** Whether a reader was prepared, and no writer has recovered or been promoted since. @param timeline the volume's */
export async function hasWritersMaps(reader: DataFiles, volume: DataFiles, timeline: number): Promise<boolean> {
  const [start, recovery] = [await readControl(reader, READER_START), await readControl(volume, RECOVERY_START)]
  if (start === undefined || lastCheckpoint(start).timeline !== timeline) return false
  return recovery === undefined || lastCheckpoint(recovery).lsn < lastCheckpoint(start).lsn
}
