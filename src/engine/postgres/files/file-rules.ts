/**
 * How PostgreSQL uses the files in its data directory. It writes tables and indexes only in whole pages. Full-page writes are
 * off, so no partial page may get into the volume.
 *
 * The path shows whether a file consists of pages: `base/<database>/<number>...` and `global/<number>...`. Tablespaces would
 * be links out of the data directory, but only superusers can create them, so there are none.
 */

import { UNFINISHED } from '../../files/database-copy.ts'
import type { FileRules, PageCheck } from '../../interface/file-rules.ts'
import { VERSION_FILE } from './data-directory-names.ts'
import { syncIsDurable } from './durable-syncs.ts'
import { hasRightChecksum } from './page-checksum.ts'
import { isWalFile, planPromotion, recoveringBytes } from './promotion-plan.ts'
import { readAheadOfRecovery } from './redo-ahead.ts'
import { isRelation } from './relation-names.ts'
import { SCRATCH_PATHS } from './scratch.ts'
import { isUserTable, mayTablesGrow } from './table-growth.ts'
import { FILE_PAGES } from './wal-blocks.ts'
import { WAL_COPIES, WalCopier } from './wal-copier.ts'

export const PAGE_BYTES = 8192

function pageCheckOf(path: string): PageCheck {
  const firstBlock = Number(path.split('.')[1] ?? 0) * FILE_PAGES
  return (page, offset) => hasRightChecksum(page, firstBlock + offset / PAGE_BYTES)
}

export const POSTGRES_FILES: FileRules = {
  localFolders: SCRATCH_PATHS.filter(({ kind }) => kind === 'folder').map(({ path }) => path),

  ruleOf(path, type) {
    const end = path.lastIndexOf('/')
    const [folder, name] = [path.slice(0, Math.max(end, 0)), path.slice(end + 1)]
    const hasPages = type === 'file' && isRelation(path)
    return {
      pageBytes: hasPages ? PAGE_BYTES : undefined,
      syncIsDurable: !hasPages && syncIsDurable(path),
      growthIsLimited: type === 'file' && isUserTable(folder, name),
      isUpdatedInPlace: hasPages,
    }
  },

  pageCheckOf,
  isDatabase: (names) => names.includes(VERSION_FILE) && !names.includes(UNFINISHED),
  mayGrow: mayTablesGrow,
  readAheadOfRecovery,
  awaitsReadAhead: true,
  copiedLog: { folder: WAL_COPIES, open: (folder) => new WalCopier(folder) },
  promotion: { plan: planPromotion, isLog: isWalFile, recoveringBytes },
}
