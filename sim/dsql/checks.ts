/** The rules that must hold at the end of a run. */
import type { Entry } from '../../src/dsql/interface/entry.ts'
import { decodeEntry } from '../../src/dsql/journal/entry-encoding.ts'
import { type Anomaly, listAppendAnomalies } from '../../test/support/histories/list-append.ts'
import { Violation } from '../oracle.ts'
import type { DsqlCluster } from './cluster.ts'
import type { Workload } from './workload.ts'

/** Returns the anomalies in what the clients saw, without any knowledge of the journal. */
export const anomaliesOf = (cluster: DsqlCluster, workload: Workload): Anomaly[] =>
  listAppendAnomalies(workload.transactions, cluster.base.postgres.lists(), { isolation: 'snapshot', isRealTime: true })

const overlap = (a: readonly string[], b: readonly string[]): boolean => a.some((key) => b.includes(key))

const conflicts = (earlier: Entry, { writeKeys, sharedKeys }: Entry): boolean =>
  earlier.changesSchema ||
  overlap(earlier.writeKeys, [...writeKeys, ...sharedKeys]) ||
  overlap(earlier.sharedKeys, writeKeys)

function checkJournal(journal: readonly Entry[], { commits }: Workload, emptyAt: ReadonlySet<number>): void {
  const ids = new Set<string>()
  for (const [at, entry] of journal.entries()) {
    const { id } = entry
    if (ids.has(id)) throw new Violation('a request takes effect at most once', id)
    ids.add(id)
    if (entry.failures !== undefined) continue
    if (journal[at - 1]?.failures?.length && !emptyAt.has(at))
      throw new Violation('no commit follows the failure of the base', id)
    const concurrent = journal.slice(commits.get(id)?.seen, at)
    const other = concurrent.find((each) => conflicts(each, entry))
    if (other !== undefined) throw new Violation('concurrent commits do not conflict', `${other.id} and ${id}`)
  }
  for (const [id, { outcome }] of commits)
    if (outcome !== 'unknown' && ids.has(id) !== (outcome === 'committed'))
      throw new Violation('the journal has the acknowledged commits, and no refused one', `${id} has ${outcome}`)
}

export function checkRun(cluster: DsqlCluster, workload: Workload): void {
  const [anomaly] = anomaliesOf(cluster, workload)
  if (anomaly !== undefined) throw new Violation('snapshot isolation', `${anomaly.name}: ${anomaly.text}`)
  const journal = cluster.journal.entries.map(decodeEntry)
  checkJournal(journal, workload, cluster.journal.emptyAt)
  for (const { name, postgres } of cluster.servers) {
    const wrong = postgres.committed.findIndex(({ id }, at) => id !== journal[at]?.id)
    if (wrong >= 0) throw new Violation('every server applies each entry once, in order', `${name} at ${wrong + 1}`)
  }
}
