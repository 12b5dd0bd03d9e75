/**
 * Finds the pages that InnoDB's redo log changes after its checkpoint, in the format of MySQL 8.0.30 and later (`log0constants.h`).
 *
 * The length of a record depends on its type and on the version, so this does not parse them. A record starts with its type and
 * its page. Each block tells where its first mini-transaction starts, and changes of rows are found by their first bytes. Some
 * pages are missed and some are wrong, so the result is only good for reading ahead.
 */
import type { DataFile, DataFiles } from '../../interface/file-rules.ts'

export interface PageId {
  /** The number of the tablespace. */
  readonly space: number
  readonly page: number
}

export interface LogPiece {
  readonly bytes: number
  /** May contain a page several times. */
  readonly pages: readonly PageId[]
}

const FOLDER = '#innodb_redo'
/** Files that are not in use yet end with `_tmp`. */
const LOG_FILE = /^#ib_redo\d+$/
const BLOCK_BYTES = 512
const READ_BYTES = 512 * BLOCK_BYTES

/** Offsets in the header of a file. */
const FILE = { startLsn: 8, checkpoints: [BLOCK_BYTES + 8, 3 * BLOCK_BYTES + 8], blocks: 4 * BLOCK_BYTES } as const
/** Offsets in a block. `length` includes the header, and is `BLOCK_BYTES` if the block is full. */
const BLOCK = { number: 0, length: 4, firstRecord: 6, records: 12, checksum: BLOCK_BYTES - 4 } as const
const BLOCK_NUMBERS = 2 ** 30

/** The highest bit of a type marks a mini-transaction with a single record. */
const TYPE_MASK = 0x7f
/** MLOG_MULTI_REC_END, MLOG_DUMMY_RECORD, MLOG_TABLE_DYNAMIC_META */
const TYPES_WITHOUT_PAGE = [31, 32, 62]
/** MLOG_REC_SEC_DELETE_MARK, and MLOG_REC_INSERT to MLOG_LIST_START_DELETE (`mtr0types.h`). */
const changesRows = (type: number): boolean => type === 11 || (type >= 67 && type <= 76)
/** The byte after the page number of those types: the delete mark, or the version of the index's description (`mtr0log.cc`). */
const ROW_CHANGE_MARK = 1
/** The type, two of the longest numbers, and that byte. */
const RECORD_START_BYTES = 12

/** The forms of a compressed number, by its first byte (`mach0data.ic`). Undo tablespaces have numbers just below 2^32. */
const FORMS = [
  { below: 0x80, bytes: 1, values: 2 ** 7, base: 0 },
  { below: 0xc0, bytes: 2, values: 2 ** 14, base: 0 },
  { below: 0xe0, bytes: 3, values: 2 ** 21, base: 0 },
  { below: 0xf0, bytes: 4, values: 2 ** 28, base: 0 },
  { below: 0xf8, bytes: 5, values: 2 ** 32, base: 0 },
  { below: 0xfc, bytes: 2, values: 2 ** 10, base: 2 ** 32 - 2 ** 10 },
  { below: 0xfe, bytes: 3, values: 2 ** 17, base: 2 ** 32 - 2 ** 17 },
  { below: 0x100, bytes: 4, values: 2 ** 24, base: 2 ** 32 - 2 ** 24 },
] as const
const FORM_OF_BYTE = Array.from({ length: 0x100 }, (_, byte) => FORMS.find(({ below }) => byte < below)!)

const numberEnd = (log: Buffer, at: number): number => at + FORM_OF_BYTE[log[at]!]!.bytes

function compressedNumber(log: Buffer, at: number): number {
  const { bytes, values, base } = FORM_OF_BYTE[log[at]!]!
  return base + (log.readUIntBE(at, bytes) % values)
}

/** Skips records whose numbers may continue in the next block. */
function pagesOfBlock(log: Buffer, block: number): PageId[] {
  const first = block + log.readUInt16BE(block + BLOCK.firstRecord)
  const end = block + Math.min(log.readUInt16BE(block + BLOCK.length), BLOCK.checksum)
  const pages: PageId[] = []
  for (let at = block + BLOCK.records; at + RECORD_START_BYTES <= end; at++) {
    const type = log[at]! & TYPE_MASK
    if (at === first ? TYPES_WITHOUT_PAGE.includes(type) : !changesRows(type)) continue
    const pageAt = numberEnd(log, at + 1)
    if (at === first || log[numberEnd(log, pageAt)] === ROW_CHANGE_MARK)
      pages.push({ space: compressedNumber(log, at + 1), page: compressedNumber(log, pageAt) })
  }
  return pages
}

interface LogFile {
  readonly file: DataFile
  readonly startLsn: number
  /** The last checkpoint that was written while the log was in this file. */
  readonly checkpointLsn: number
}

async function openLogFile(file: DataFile): Promise<LogFile> {
  const header = Buffer.alloc(FILE.blocks)
  await file.read(0, header)
  const lsnAt = (at: number): number => Number(header.readBigUInt64BE(at))
  return { file, startLsn: lsnAt(FILE.startLsn), checkpointLsn: Math.max(...FILE.checkpoints.map(lsnAt)) }
}

/** Reads the log from its checkpoint to its end. */
export async function* sampleLog(files: DataFiles): AsyncIterable<LogPiece> {
  const names = (files.names(FOLDER) ?? []).filter((name) => LOG_FILE.test(name))
  const logFiles = await Promise.all(names.flatMap((name) => files.file(`${FOLDER}/${name}`) ?? []).map(openLogFile))
  const checkpointLsn = Math.max(0, ...logFiles.map((each) => each.checkpointLsn))
  let lsn = checkpointLsn - (checkpointLsn % BLOCK_BYTES)
  const log = Buffer.alloc(READ_BYTES)
  for (const { file, startLsn } of logFiles.toSorted((a, b) => a.startLsn - b.startLsn)) {
    if (startLsn > lsn) return
    while (FILE.blocks + lsn - startLsn + BLOCK_BYTES <= file.bytes) {
      const length = await file.read(FILE.blocks + lsn - startLsn, log)
      const pages: PageId[] = []
      let at = 0
      // A file that is reused has blocks with older numbers behind the end of the log.
      for (; at + BLOCK_BYTES <= length && isBlockOf(log, at, lsn); at += BLOCK_BYTES, lsn += BLOCK_BYTES)
        pages.push(...pagesOfBlock(log, at))
      yield { bytes: length, pages }
      if (at === 0 || at < length) return
    }
  }
}

const isBlockOf = (log: Buffer, at: number, lsn: number): boolean =>
  log.readUInt32BE(at + BLOCK.number) === 1 + ((lsn / BLOCK_BYTES) % BLOCK_NUMBERS)
