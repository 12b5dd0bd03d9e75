/** `borealis diff`: shows which tables changed between two times, or which rows differ between two clusters. */
import { parseHistoryPoint } from '../../cluster/volumes/history-point.ts'
import type { TableChange } from '../../engine/interface/table-changes.ts'
import type { Home } from '../../host/home/home.ts'
import { UsageError } from '../../system/user-error.ts'
import { findCluster } from '../client/cluster-writer.ts'
import type { definition } from '../definitions/diff.ts'
import { print } from '../output/print.ts'
import { formatTable, shownText } from '../output/table.ts'
import type { Input } from '../usage/definition.ts'

const KIB = 1 << 10
const MIB = 1 << 20

const writtenText = (bytes: number): string =>
  bytes < 10 * MIB ? `${Math.ceil(bytes / KIB)} KiB` : `${Math.ceil(bytes / MIB)} MiB`

const byName = (a: TableChange, b: TableChange): number =>
  a.database === b.database ? ((a.table ?? '') < (b.table ?? '') ? -1 : 1) : a.database < b.database ? -1 : 1

function changesText(changes: readonly TableChange[]): string {
  if (changes.length === 0) return 'no table has changed'
  return formatTable([
    ['DATABASE', 'TABLE', 'CHANGE', 'WRITTEN'],
    ...[...changes]
      .sort(byName)
      .map(({ database, table, change, writtenBytes }) => [
        shownText(database),
        table === null ? null : shownText(table),
        change,
        writtenBytes === 0 ? null : writtenText(writtenBytes),
      ]),
  ])
}

const NOTE = 'WRITTEN: pages of tables and indexes. Vacuum, first reads and changes of the minute before are included.'

export async function run(home: Home, { values, positionals }: Input<typeof definition>): Promise<void> {
  const [name] = positionals
  if (values.with !== undefined) {
    if (values.from !== undefined || values.to !== undefined)
      throw new UsageError('diff: --with compares the present data of two clusters: leave out --from and --to')
    const { printRowDifferences } = await import('./diff-rows.ts')
    const other = values.with.trim().toLowerCase()
    await printRowDifferences(home, [name, other], { tables: values.table, json: values.json })
    return
  }
  if (values.table.length > 0) throw new UsageError('diff: --table needs --with OTHER')
  if (values.from === undefined)
    throw new UsageError('diff: --from TIME is missing: name an earlier time, or another cluster with --with OTHER')
  const from = parseHistoryPoint(values.from)
  const to = values.to === undefined ? undefined : parseHistoryPoint(values.to)
  const { engine } = await findCluster(home, name)
  const { compareStates } = await import('./data-states.ts')
  const changes = await compareStates(home, name, { from, to }, (states) => engine.files.findTableChanges(states))
  if (values.json) print(JSON.stringify(changes.toSorted(byName)))
  else print(changes.length > 0 ? `${changesText(changes)}\n\n${NOTE}` : changesText(changes))
}
