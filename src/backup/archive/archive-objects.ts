/**
 * The names of the objects in an archive, and what can be restored from them. An archive is the continuous backup of one volume:
 *
 *     base-POINT-LSN-TIME          all blocks of the volume at a point
 *     log-FROM-POINT-LSN-TIME      the log from one point to the next
 *     cluster-POINT-LSN-TIME       what the cluster was at a point
 *
 * A point is a consistency point of the volume, and has a random ID. So an object says itself what it continues, and two copies of a
 * home that write into the same archive make two branches of it instead of one that is mixed. Where log is missing, the next point
 * has a base, and a new chain begins.
 */
export interface ArchivePoint {
  readonly id: string
  readonly lsn: number
  /**
   * The time in milliseconds since 1970. Everything that was acknowledged before is at this point, or within a second behind
   * it. If the point has a base, nothing at it was written later.
   */
  readonly timeMs: number
}

export type ArchiveObject =
  | { readonly kind: 'base' | 'cluster'; readonly point: ArchivePoint }
  | { readonly kind: 'log'; readonly from: string; readonly point: ArchivePoint }

export function formatObjectName(object: ArchiveObject): string {
  const { id, lsn, timeMs } = object.point
  return `${object.kind}-${object.kind === 'log' ? `${object.from}-` : ''}${id}-${lsn}-${timeMs}`
}

const NAME = /^(?:(base|cluster)|log-([a-z0-9]+))-([a-z0-9]+)-(\d{1,16})-(\d{1,16})$/

/** @returns undefined for the name of another object */
export function parseObjectName(name: string): ArchiveObject | undefined {
  const [, kind, from, id, lsn, timeMs] = NAME.exec(name) ?? []
  if (id === undefined) return undefined
  const point = { id, lsn: Number(lsn), timeMs: Number(timeMs) }
  return from === undefined ? { kind: kind as 'base' | 'cluster', point } : { kind: 'log', from, point }
}

/** A part of the history without gaps. */
export interface ArchiveChain {
  /** Ascending. The first one has a base. */
  readonly points: readonly ArchivePoint[]
  /** The IDs of the points that have a base. */
  readonly bases: ReadonlySet<string>
}

export const firstPoint = ({ points }: ArchiveChain): ArchivePoint => points[0] as ArchivePoint
export const lastPoint = ({ points }: ArchiveChain): ArchivePoint => points.at(-1) as ArchivePoint

const isNewer = (a: ArchivePoint, b: ArchivePoint): boolean =>
  a.timeMs > b.timeMs || (a.timeMs === b.timeMs && a.lsn > b.lsn)

/**
 * Finds the chains of objects. If two copies of a home have made several branches, only the one that ends last counts.
 * @returns what can be restored, the newest part last
 */
export function findChains(objects: readonly ArchiveObject[]): readonly ArchiveChain[] {
  const bases = new Map<string, ArchivePoint>()
  const before = new Map<string, { readonly from: string; readonly point: ArchivePoint }>()
  const continued = new Set<string>()
  for (const object of objects) {
    if (object.kind === 'base') bases.set(object.point.id, object.point)
    if (object.kind !== 'log') continue
    before.set(object.point.id, object)
    continued.add(object.from)
  }
  const chains = new Map<string, ArchiveChain>()
  const ends = [...bases.values(), ...[...before.values()].map(({ point }) => point)].filter(
    ({ id }) => !continued.has(id),
  )
  for (const end of ends) {
    const points = [end]
    for (let log = before.get(end.id); log !== undefined; log = before.get(log.from)) {
      const previous = before.get(log.from)?.point ?? bases.get(log.from)
      if (previous !== undefined) points.push(previous)
    }
    points.reverse()
    const start = points.findIndex(({ id }) => bases.has(id))
    if (start < 0) continue
    points.splice(0, start)
    const chain = { points, bases: new Set(points.flatMap(({ id }) => (bases.has(id) ? [id] : []))) }
    const [{ id }] = points as [ArchivePoint]
    const other = chains.get(id)
    if (other === undefined || isNewer(end, lastPoint(other))) chains.set(id, chain)
  }
  return [...chains.values()].sort((a, b) => (isNewer(lastPoint(a), lastPoint(b)) ? 1 : -1))
}

export interface RestorePlan {
  readonly base: ArchivePoint
  /** The points to which log is applied, in this order. */
  readonly points: readonly ArchivePoint[]
}

/**
 * @param timeMs undefined: the newest state
 * @returns undefined when the archive does not have that time
 */
export function planRestore(chains: readonly ArchiveChain[], timeMs?: number): RestorePlan | undefined {
  const chain = chains.findLast(
    (each) => timeMs === undefined || (firstPoint(each).timeMs <= timeMs && timeMs <= lastPoint(each).timeMs),
  )
  if (chain === undefined) return undefined
  const { points, bases } = chain
  const start = points.findLastIndex(({ id, timeMs: at }) => bases.has(id) && at <= (timeMs ?? at))
  const end = timeMs === undefined ? points.length - 1 : points.findIndex((point) => point.timeMs >= timeMs)
  return { base: points[start] as ArchivePoint, points: points.slice(start + 1, Math.max(start, end) + 1) }
}

/** Returns the points of a chain that restores of the times in a range use, also between bases. The first one has a base. */
export function pointsBetween(chain: ArchiveChain, fromMs: number, untilMs: number): readonly ArchivePoint[] {
  const { points, bases } = chain
  if (untilMs < fromMs || untilMs < firstPoint(chain).timeMs || lastPoint(chain).timeMs < fromMs) return []
  const start = Math.max(
    0,
    points.findLastIndex(({ id, timeMs }) => bases.has(id) && timeMs <= fromMs),
  )
  const end = points.findIndex(({ timeMs }, i) => i >= start && timeMs >= untilMs)
  return points.slice(start, end < 0 ? undefined : end + 1)
}

/**
 * Finds objects that are not needed to restore any time since `sinceMs`. The newest state is always kept, as a volume may not have
 * been written for long.
 */
export function findExpired(objects: readonly ArchiveObject[], sinceMs: number): readonly ArchiveObject[] {
  const chains = findChains(objects)
  const needed = new Set<string>()
  for (const chain of chains) {
    if (lastPoint(chain).timeMs < sinceMs && chain !== chains.at(-1)) continue
    const { points, bases } = chain
    const start = Math.max(
      0,
      points.findLastIndex(({ id, timeMs }) => bases.has(id) && timeMs <= sinceMs),
    )
    // The log to the first point is not needed.
    needed.add(`base ${points[start]?.id}`)
    for (const { id } of points.slice(start + 1)) needed.add(`base ${id}`).add(`log ${id}`)
  }
  const descriptions = objects
    .filter(({ kind }) => kind === 'cluster')
    .sort((a, b) => (isNewer(a.point, b.point) ? 1 : -1))
  const first = Math.max(
    0,
    descriptions.findLastIndex(({ point }) => point.timeMs <= sinceMs),
  )
  for (const { point } of descriptions.slice(first)) needed.add(`cluster ${point.id}`)
  // Newer ones may continue what is not stored yet.
  return objects.filter(({ kind, point }) => point.timeMs < sinceMs && !needed.has(`${kind} ${point.id}`))
}
