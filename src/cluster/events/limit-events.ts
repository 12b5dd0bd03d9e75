/** Records an event for each limit that an instance reports (`instance/limit-notices.ts`), once even after a restart of the region. */

import type { DatabaseSync } from 'node:sqlite'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { LimitNotice } from '../../instance/messages/limit-notices.ts'
import { ownerOf } from '../../records/accounts/owner.ts'
import type { Descriptions } from '../../records/clusters/descriptions.ts'
import { hasEvent, recordEvent } from '../../records/events/event-log.ts'
import { arnOf } from '../../records/names/arn.ts'

export interface EventSources extends Pick<Descriptions, 'cluster' | 'instance'> {
  readonly region: string
  readonly account: string
  readonly database: DatabaseSync
}

export class LimitEvents {
  readonly #control: EventSources
  /** The time of the latest notice that has its event, by instance. */
  readonly #recordedMs = new Map<string, number>()

  constructor(control: EventSources) {
    this.#control = control
  }

  recordNew(seen: ReadonlyMap<string, ObservedInstance>): void {
    for (const [name, { report }] of seen)
      for (const notice of report?.notices ?? [])
        if (notice.atMs > (this.#recordedMs.get(name) ?? 0)) this.#record(name, notice)
  }

  #record(name: string, { atMs, kind, details }: LimitNotice): void {
    const cluster = this.#control.cluster(this.#control.instance(name)?.cluster ?? '')
    // It was deleted, or is temporary.
    if (cluster === undefined) return
    const owner = ownerOf(this.#control, this.#control.database, cluster)
    if (!hasEvent(owner.database, atMs, kind, name))
      recordEvent(owner.database, atMs, kind, { name, arn: arnOf(owner, 'db', name) }, details)
    this.#recordedMs.set(name, atMs)
  }
}
