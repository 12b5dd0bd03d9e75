/** Decides what a reader's files contribute to the volume when its PostgreSQL is promoted in place (docs/spec/promotion.md). */
import { SerialQueue } from '../../../system/time/serial-queue.ts'
import { EngineError } from '../../interface/engine-error.ts'
import type { DataFiles } from '../../interface/file-rules.ts'
import { DIVERGED_READER, type Origin, type PromotionPlan } from '../../interface/promotion-plan.ts'
import {
  checkpointSeconds,
  copyMinRecoveryPoint,
  isInProduction,
  isRecovered,
  lastCheckpoint,
  redoStart,
  walFileBytes,
} from './control-file.ts'
import { CONTROL_FILE, WAL_FOLDER } from './data-directory-names.ts'
import { readControl, readWal, readWalTail, type WalFiles } from './redo-ahead.ts'
import { isRelation, isRelationFolder } from './relation-names.ts'
import { SCRATCH_PATHS } from './scratch.ts'
import { hasWritersMaps, pageLsn } from './visibility-maps.ts'
import { type PageReference, WalBlocks } from './wal-blocks.ts'
import { walFileAt, walFileOf, walLsnText } from './wal-position.ts'

/** Folders whose pages have no LSN, and are not named in the WAL. */
const STATUS_FOLDERS = /^pg_(?:xact|commit_ts|multixact\/(?:offsets|members))$/
/** The caches of the catalog, and files that are about to be renamed. */
const OF_RUNNING_ENGINE = /^standby\.signal$|\/pg_internal\.init[.\d]*$|\.tmp$/

const PAGE_BYTES = 8192
/** `pd_special` */
const SPECIAL_AT = 16
const SEQUENCE_MAGIC = 0x1717

const folderOf = (path: string): string => path.slice(0, Math.max(path.lastIndexOf('/'), 0))
const isScratch = (path: string): boolean => SCRATCH_PATHS.some((each) => `${path}/`.startsWith(`${each.path}/`))

function originOf(path: string): Origin {
  if (isScratch(path) || OF_RUNNING_ENGINE.test(path)) return 'reader'
  // A record that clears a bit of the visibility map need not name its page, or change its LSN.
  if (isRelation(path)) return path.includes('_vm') ? 'checkpoint' : 'pages'
  const folder = folderOf(path)
  return folder === 'base' || isRelationFolder(folder) || STATUS_FOLDERS.test(folder) ? 'checkpoint' : 'volume'
}

/** @returns undefined for anything but a WAL file */
const walFileIn = (path: string): string | undefined =>
  folderOf(path) === WAL_FOLDER ? walFileOf(path.slice(WAL_FOLDER.length + 1)) : undefined

export const isWalFile = (path: string): boolean => walFileIn(path) !== undefined

const timelineOf = (name: string): number => (/^[0-9A-F]{8}/.test(name) ? Number.parseInt(name.slice(0, 8), 16) : 0)
const hasEntries = (files: DataFiles, folder: string): boolean =>
  files.names(folder)?.some((name) => name !== '.' && name !== '..') === true

function refuse(reason: string): never {
  throw new EngineError('WrongState', reason)
}

/**
 * A writer's sequence has values left that need no record until the next checkpoint. The promoted engine does not know the
 * volume's checkpoint, and would use them, so it must get the reader's page, which has none.
 */
function isSequence(page: Uint8Array): boolean {
  const view = new DataView(page.buffer, page.byteOffset)
  return view.getUint16(SPECIAL_AT, true) === PAGE_BYTES - 8 && view.getUint32(PAGE_BYTES - 8, true) === SEQUENCE_MAGIC
}

/** `PromotionRules.recoveringBytes` */
export async function recoveringBytes(files: DataFiles): Promise<number> {
  const control = await readControl(files)
  if (control === undefined || isRecovered(control)) return 0
  const fileBytes = walFileBytes(control)
  const first = walFileAt(BigInt(redoStart(control) ?? lastCheckpoint(control).lsn), fileBytes)
  const needed = new Set(
    files
      .names(WAL_FOLDER)
      ?.flatMap((name) => walFileOf(name) ?? [])
      .filter((file) => file >= first),
  )
  return Math.max(1, needed.size) * fileBytes
}

/** Returns a function for the pages of a file that the WAL names. Its first call reads the WAL, which takes seconds. */
function loggedPagesOf(files: DataFiles, redo: number, end: number, fileBytes: number) {
  // Without the files that the promoted engine adds.
  const names = files.names(WAL_FOLDER)?.filter((name) => name.slice(8) <= walFileAt(BigInt(end - 1), fileBytes))
  const former: WalFiles = {
    names: (path) => (path === WAL_FOLDER ? names : undefined),
    file: (path) => files.file(path),
  }
  const reads = new SerialQueue()
  let logged: ReadonlyMap<string, readonly PageReference[]> | undefined
  const read = async () => {
    const wal = await readWal(former, new WalBlocks(redo, { includesNew: true }), fileBytes)
    if (wal.endLsn(fileBytes) !== end) refuse(`the WAL has a gap before ${walLsnText(BigInt(end))}`)
    return Map.groupBy(wal.pages, ({ file }) => file)
  }
  return (path: string): Promise<number[]> =>
    reads.run(async () => {
      logged ??= await read()
      return logged.get(path)?.map(({ page }) => page) ?? []
    })
}

/** `PromotionRules.plan` */
export async function planPromotion(files: DataFiles, reader: DataFiles): Promise<PromotionPlan> {
  const control = (await readControl(files)) ?? refuse('the volume has no control file')
  const redo = redoStart(control) ?? refuse('the writer has shut down cleanly, which keeps its unlogged tables')
  const { timeline } = lastCheckpoint(control)
  if (!isInProduction(control) || files.names(WAL_FOLDER)?.some((name) => timelineOf(name) > timeline))
    refuse('the writer has not completed a checkpoint since its own start')
  if (!(await hasWritersMaps(reader, files, timeline))) refuse(DIVERGED_READER)
  // PostgreSQL reads both only when it starts.
  if (hasEntries(files, 'pg_replslot')) refuse('the writer has replication slots')
  if (hasEntries(files, 'pg_twophase')) refuse('the writer has prepared transactions')

  const fileBytes = walFileBytes(control)
  const tail = await readWalTail(files, redo, fileBytes)
  if (tail.hasSkippedRecord) refuse('the end of the WAL has a very long record')
  const end = tail.endLsn(fileBytes)
  const loggedPages = loggedPagesOf(files, redo, end, fileBytes)
  const [firstFile, lastFile] = [walFileAt(BigInt(redo), fileBytes), walFileAt(BigInt(end - 1), fileBytes)]
  return {
    position: walLsnText(BigInt(end)),
    controlFile: CONTROL_FILE,
    checkpointSeconds: checkpointSeconds(control),
    originOf,
    isContinuation: (path) => isRelation(path) && path.includes('.'),
    isMirrored: (folder) => folder === 'base' || isRelationFolder(folder) || isScratch(folder),
    changedPages: async (path, bytes) => (bytes === PAGE_BYTES ? [0] : loggedPages(path)),
    mayReplace: (page) => pageLsn(page) > redo || isSequence(page),
    replaces: (page, stored) => pageLsn(page) >= pageLsn(stored),
    isNeededLog(path) {
      const file = walFileIn(path)
      return file !== undefined && file >= firstFile && file <= lastFile
    },
    storedControl(written) {
      const now = lastCheckpoint(written)
      if (now.timeline > timeline) return 'checkpoint'
      if (now.latestTimeline === timeline) return undefined
      // A recovery that does not end by promotion finds the new timeline only here.
      copyMinRecoveryPoint(written, control)
      return control
    },
  }
}
