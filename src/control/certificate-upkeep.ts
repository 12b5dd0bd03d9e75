/** Renews the certificates of running instances, and warns of CAs that expire: only the operator can give clients a new one. */
import { X509Certificate } from 'node:crypto'
import type { StartRequests } from '../cluster/reconcile/start-requests.ts'
import { ownerOf } from '../records/accounts/owner.ts'
import type { ClusterRecord, InstanceRecord } from '../records/clusters/cluster-records.ts'
import { EVENTS } from '../records/events/event-catalog.ts'
import { selectEvents } from '../records/events/event-log.ts'
import { recordResourceEvent } from '../records/events/resource-events.ts'
import { type CertificateAuthorities, ISSUED_DAYS } from '../services/certificates/authority.ts'
import { EARLIER_MS } from '../system/crypto/certificates.ts'
import { nextSlice } from '../system/time/time-slices.ts'
import type { RegionControl } from './region-control.ts'

const DAY_MS = 86_400_000
/** Engines do not confirm that they have loaded a certificate, so there are many renewals before one expires. */
const RENEWED_AFTER_MS = 30 * DAY_MS
/** Leaves time to give all clients the new CA with their regular releases. */
const WARNED_BEFORE_MS = 365 * DAY_MS
/** Shorter than the retention of events, so that one is always listed. */
const EVENT_EVERY_MS = 7 * DAY_MS

export interface CertificateExpiry {
  readonly kind: 'ca' | 'instance'
  readonly name: string
  readonly untilMs: number
}

interface Sources {
  readonly control: Pick<RegionControl, 'store' | 'region' | 'account' | 'isAvailable' | 'reconfigureInstances'>
  readonly authority: CertificateAuthorities
  readonly startRequests: Pick<StartRequests, 'certificateUntilMs'>
}

const expiryText = ({ name, untilMs }: CertificateExpiry, nowMs: number): string =>
  `${name} ${untilMs < nowMs ? 'has expired' : 'expires'} on ${new Date(untilMs).toISOString().slice(0, 10)}`

const isNear = ({ untilMs }: CertificateExpiry, nowMs: number): boolean => untilMs - nowMs <= WARNED_BEFORE_MS

export class CertificateUpkeep {
  readonly #sources: Sources

  constructor(sources: Sources) {
    this.#sources = sources
  }

  /** Call it regularly. Sessions are not interrupted. */
  async run(isStopping: () => boolean = () => false): Promise<void> {
    const { control } = this.#sources
    const { store } = control
    const hasWarning = this.warnings(Date.now()).length > 0
    for (const { resourceId } of store.clusters()) {
      await nextSlice()
      if (isStopping()) return
      const cluster = store.clusterById(resourceId)
      if (cluster === undefined) continue
      const instances = store.instancesOf(cluster.name)
      if (hasWarning) this.#recordEvents(cluster, instances)
      if (instances.some((each) => this.#isDue(each))) await control.reconfigureInstances(cluster.name)
    }
  }

  /** An instance that is not running gets a certificate with its start. */
  #isDue(instance: InstanceRecord): boolean {
    const { control, startRequests } = this.#sources
    if (!control.isAvailable(instance)) return false
    const untilMs = startRequests.certificateUntilMs(instance.name)
    // This process has adopted the instance.
    if (untilMs === null) return true
    const ageMs = Date.now() - (untilMs - ISSUED_DAYS * DAY_MS)
    // After the clock was set back, the certificate is not valid yet.
    return ageMs >= RENEWED_AFTER_MS || ageMs < -EARLIER_MS
  }

  #recordEvents(cluster: ClusterRecord, instances: readonly InstanceRecord[]): void {
    const { store, region, account } = this.#sources.control
    const nowMs = Date.now()
    const { database } = ownerOf({ region, account }, store.database, cluster)
    const recent = selectEvents(database, { fromMs: nowMs - EVENT_EVERY_MS + 1, source: cluster.name })
    if (recent.some(({ id }) => id === EVENTS.authorityExpires.id)) return
    const expiring = this.#authoritiesOf(instances.map(({ settings }) => settings.caIdentifier))
    for (const each of expiring.filter((authority) => isNear(authority, nowMs)))
      recordResourceEvent({ store, region, account }, 'authorityExpires', 'cluster', cluster.name, {
        expiry: expiryText(each, nowMs),
      })
  }

  #authoritiesOf(settings: readonly string[]): CertificateExpiry[] {
    const resolved = [...new Set(settings)].map((id) => this.#sources.authority.resolve(id))
    return [...new Map(resolved.map(({ id, certificate }) => [id, certificate]))].map(([name, certificate]) => ({
      kind: 'ca',
      name,
      untilMs: new X509Certificate(certificate).validToDate.getTime(),
    }))
  }

  /** The default CA signs the API's certificate. One that signs nothing may expire. */
  #authoritiesInUse(): CertificateExpiry[] {
    const instances = this.#sources.control.store.instances()
    return this.#authoritiesOf(['default', ...instances.map(({ settings }) => settings.caIdentifier)])
  }

  /** Returns the lines for `borealis status`. */
  warnings(nowMs: number): string[] {
    return this.#authoritiesInUse()
      .filter((each) => isNear(each, nowMs))
      .map(
        (each) =>
          `the CA ${expiryText(each, nowMs)}, after which clients cannot verify servers: rotate it, beginning with borealis certificate create`,
      )
  }

  /** Returns the CAs in use, and the certificates that available instances were last given. */
  expiries(): CertificateExpiry[] {
    const { control, startRequests } = this.#sources
    const instances = control.store.instances().flatMap((each): CertificateExpiry[] => {
      const untilMs = control.isAvailable(each) ? startRequests.certificateUntilMs(each.name) : null
      return untilMs === null ? [] : [{ kind: 'instance', name: each.name, untilMs }]
    })
    return [...this.#authoritiesInUse(), ...instances]
  }
}
