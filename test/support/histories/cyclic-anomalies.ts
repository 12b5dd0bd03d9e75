/**
 * Names the cycles in the dependencies between transactions.
 *
 * | name | the cycle has |
 * |---|---|
 * | G0 | only `ww` |
 * | G1c | no `rw` |
 * | G-single | one `rw` |
 * | long fork | several `rw`, of which none follows another (Elle's G-nonadjacent) |
 * | G2 | two `rw` in a row: write skew, the only kind that snapshot isolation allows (Cerone and Gotsman, 2016) |
 * | stale read | a `time`, and no two `rw` in a row |
 */
import {
  type Dependencies,
  type Dependency,
  type DependencyKind,
  findCycle,
  shortestPath,
  stronglyConnected,
} from './dependency-cycles.ts'

export type CycleName = 'G0' | 'G1c' | 'G-single' | 'long fork' | 'G2' | 'stale read'

interface CyclicAnomaly {
  readonly name: CycleName
  readonly text: string
}

const BY_DATA: readonly DependencyKind[] = ['ww', 'wr', 'rw']
const BY_DATA_AND_TIME: readonly DependencyKind[] = [...BY_DATA, 'time']

const anomalyOf = (name: CycleName, cycle: readonly number[] | undefined): CyclicAnomaly | undefined =>
  cycle && { name, text: [...cycle, cycle[0]].join(' -> ') }

/**
 * A graph whose cycles are those without two `rw` in a row. Transaction t becomes two nodes: `rw` arrives at 2t + 1, which no
 * `rw` leaves, and all others arrive at 2t.
 */
function withoutWriteSkew(dependencies: Dependencies, transactions: Iterable<number>): Dependencies {
  const graph = new Map<number, readonly Dependency[]>()
  for (const from of transactions) {
    const edges = (dependencies.get(from) ?? []).map(({ to, kind }) => ({ to: 2 * to + Number(kind === 'rw'), kind }))
    graph.set(2 * from, edges)
    graph.set(
      2 * from + 1,
      edges.filter(({ kind }) => kind !== 'rw'),
    )
  }
  return graph
}

const transactionsOf = (nodes: readonly number[] | undefined): number[] | undefined => nodes?.map((node) => node >> 1)

/** A cycle that consists of one dependency of the kind `once`, and others of the kinds `rest`. */
function cycleThrough(
  dependencies: Dependencies,
  component: ReadonlySet<number>,
  once: DependencyKind,
  rest: readonly DependencyKind[],
): number[] | undefined {
  for (const from of component) {
    for (const { to, kind } of dependencies.get(from) ?? []) {
      if (kind !== once || !component.has(to)) continue
      const back = shortestPath(dependencies, component, rest, to, from)
      if (back !== undefined) return back
    }
  }
  return undefined
}

function mostSevere(dependencies: Dependencies, component: ReadonlySet<number>): CyclicAnomaly | undefined {
  const graph = withoutWriteSkew(dependencies, component)
  const forbidden = findCycle(graph, new Set(graph.keys()), BY_DATA)
  if (forbidden === undefined) return anomalyOf('G2', findCycle(dependencies, component, BY_DATA))
  return (
    anomalyOf('G0', findCycle(dependencies, component, ['ww'])) ??
    anomalyOf('G1c', findCycle(dependencies, component, ['ww', 'wr'])) ??
    anomalyOf('G-single', cycleThrough(dependencies, component, 'rw', ['ww', 'wr'])) ??
    anomalyOf('long fork', transactionsOf(forbidden))
  )
}

function staleReads(dependencies: Dependencies): (CyclicAnomaly | undefined)[] {
  const graph = withoutWriteSkew(dependencies, dependencies.keys())
  return stronglyConnected(graph, BY_DATA_AND_TIME).map((component) =>
    anomalyOf('stale read', transactionsOf(cycleThrough(graph, component, 'time', BY_DATA_AND_TIME))),
  )
}

/** The most severe anomaly of each strongly connected component, followed by those that only real time shows. */
export function cyclicAnomalies(dependencies: Dependencies, isRealTime: boolean): CyclicAnomaly[] {
  const byData = stronglyConnected(dependencies, BY_DATA).map((component) => mostSevere(dependencies, component))
  return [...byData, ...(isRealTime ? staleReads(dependencies) : [])].filter((each) => each !== undefined)
}
