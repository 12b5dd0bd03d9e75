/** Finds events by their kind, so that a test still notices one after its text has been reworded. */
import { EVENTS, type EventKind } from '../../../src/records/events/event-catalog.ts'
import type { RegionHome } from './region-home.ts'

/** The API does not return the ids of events, so their messages are compared with the catalog. */
function isOfKind(message: string, kind: EventKind): boolean {
  const literals = EVENTS[kind].text.split(/\{\w+\}/).map((text) => RegExp.escape(text))
  return new RegExp(literals.join('.*'), 's').test(message)
}

/** @returns the messages of a cluster's events; with `kinds`, only of those */
export async function clusterEvents(
  home: RegionHome,
  cluster: string,
  ...kinds: readonly EventKind[]
): Promise<string[]> {
  const source = { SourceIdentifier: cluster, SourceType: 'db-cluster' } as const
  const all: string[] = []
  for (let Marker: string | undefined, isLast = false; !isLast; isLast = Marker === undefined) {
    const page = await home.api((rds) => rds.describeEvents({ ...source, Marker }))
    all.push(...(page.Events ?? []).map(({ Message = '' }) => Message))
    Marker = page.Marker
  }
  return all.filter((message) => kinds.length === 0 || kinds.some((kind) => isOfKind(message, kind)))
}
