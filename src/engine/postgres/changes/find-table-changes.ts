/**
 * Finds the tables that changed between two states. Pages that PostgreSQL had not written to its files yet are in the WAL since
 * the last checkpoint.
 */
import type { StateComparison, TableChange } from '../../interface/table-changes.ts'
import { readLoggedPages } from '../files/redo-ahead.ts'
import { compareTables } from './compare-tables.ts'
import { listDatabases } from './table-files.ts'

export async function findTableChanges({
  from,
  to,
  files,
  blockBytes,
}: StateComparison): Promise<readonly TableChange[]> {
  const [before, after, logged] = await Promise.all([
    from.server().then(listDatabases),
    to.server().then(listDatabases),
    readLoggedPages(to.files),
  ])
  return compareTables({ before, after, files, logged, blockBytes })
}
