/** Records an event for each limit that an instance reports (`instance/limit-notices.ts`), once even after a restart of the region. */

import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { LimitNotice } from '../../instance/messages/limit-notices.ts'
import { ownerOf } from '../../records/accounts/owner.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { hasEvent, recordEvent } from '../../records/events/event-log.ts'
import { type ArnScope, arnOf } from '../../records/names/arn.ts'

/** The store of a region, with the region's name and first account. */
export interface RegionRecords extends ArnScope {
  readonly store: ControlStore
}

export class LimitEvents {
  readonly #records: RegionRecords
  /** The time of the latest notice that has its event, by instance. */
  readonly #recordedMs = new Map<string, number>()

  constructor(records: RegionRecords) {
    this.#records = records
  }

  recordNew(seen: ReadonlyMap<string, ObservedInstance>): void {
    for (const [name, { report }] of seen)
      for (const notice of report?.notices ?? [])
        if (notice.atMs > (this.#recordedMs.get(name) ?? 0)) this.#record(name, notice)
  }

  #record(name: string, { atMs, kind, details }: LimitNotice): void {
    const { store } = this.#records
    const cluster = store.cluster(store.instance(name)?.cluster ?? '')
    if (cluster === undefined || cluster.isTemporary === true) return
    const owner = ownerOf(this.#records, store.database, cluster)
    if (!hasEvent(owner.database, atMs, kind, name))
      recordEvent(owner.database, atMs, kind, { name, arn: arnOf(owner, 'db', name) }, details)
    this.#recordedMs.set(name, atMs)
  }
}
