/** The periodic work of a running region: repairs storage, follows the instances, and applies what is due. */

import { setTimeout as pause } from 'node:timers/promises'
import { volumesOf } from '../cluster/cluster-kinds.ts'
import { FaultRequests } from '../cluster/fault-requests.ts'
import { UnconfirmedPasswords } from '../cluster/reconcile/cluster-passwords.ts'
import type { InstanceObserver } from '../cluster/reconcile/instance-observer.ts'
import type { TopologyUpdates } from '../cluster/topology.ts'
import { FormerVolumes } from '../cluster/volumes/former-volumes.ts'
import type { ReleasedVolumes } from '../cluster/volumes/released-volumes.ts'
import type { StorageMaintenance } from '../cluster/volumes/storage-maintenance.ts'
import { storageAnswers } from '../cluster/volumes/storage-probe.ts'
import { removeOrphanedVolumes } from '../cluster/volumes/volume-removal.ts'
import { ServiceSchedule } from '../control/accounts/service-schedule.ts'
import type { CertificateUpkeep } from '../control/certificate-upkeep.ts'
import type { MaintenanceMode } from '../control/maintenance-mode.ts'
import type { MissedSettings } from '../control/missed-settings.ts'
import type { RegionControl } from '../control/region-control.ts'
import { runScheduledMaintenance } from '../control/scheduled-maintenance.ts'
import type { Hosts } from '../host/hosts.ts'
import type { ActivityDelivery } from '../jobs/activity/activity-delivery.ts'
import type { VolumeId } from '../protocol/lsn.ts'
import type { InsightsDelivery } from '../services/insights/insights-delivery.ts'
import type { LogExports } from '../services/logs/log-exports.ts'
import { isScarce } from '../storage/context/space-level.ts'
import { messageOf } from '../system/user-error.ts'
import type { UnreadyCopy } from '../volume/fleet/copy-survey.ts'
import { FleetHealth } from '../volume/fleet/fleet-health.ts'
import type { Fleet } from '../volume/tcp-fleet.ts'
import { limitHeapGrowth } from './heap-growth.ts'
import type { RegionSecrets } from './region-secrets.ts'
import type { RecordFormats } from './storage/record-formats.ts'
import type { RegionStorage } from './storage/region-storage.ts'
import { machineOf } from './storage/storage-layout.ts'
import type { StorageZones } from './storage/storage-zones.ts'

/** Nodes that come back have missed little; a check costs each of them one message. */
const HEAL_EVERY_MS = 2000
/** A check takes about a tenth of this for each protection group. */
const HEAL_GROUP_MS = 1
/** A small part of the days for which history is kept. */
const RETAIN_EVERY_MS = 300_000
/** A writer at full speed adds about a tenth of the smallest default budget in this time. */
const TRIM_EVERY_MS = 5000
/** A node that is down comes back with the same disk: its data is not moved because of a short absence. */
const LOST_AFTER_MS = 60_000
/** Scripts may backtrack a cluster every few seconds. */
const FORMER_VOLUMES_EVERY_MS = 10_000
/** A small part of a backup window. */
const SNAPSHOTS_EVERY_MS = 60_000
/** Nodes keep the log for some seconds at full speed. */
const ARCHIVE_EVERY_MS = 1000
/** Clusters stop about this time after their KMS key was disabled, and start again after it was enabled. */
const CHECK_KEYS_EVERY_MS = 20_000
/** Activity streams are nearly in real time. */
const SEND_ACTIVITY_EVERY_MS = 1000
/** The interval is short, because nothing can start while the key of the secrets is missing. */
const OPEN_SECRETS_EVERY_MS = 2000
/** `aws logs tail --follow` asks every few seconds. */
const EXPORT_LOGS_EVERY_MS = 1000
/** A failover that began with the manager's start is complete by then. */
const MISSED_SETTINGS_EVERY_MS = 10_000
/** Later than the missed settings, which also renew certificates. */
const CERTIFICATES_EVERY_MS = 30_000
/** Sampling begins this soon after it was turned on. */
const INSIGHTS_EVERY_MS = 1000
/** How often SQL gets the lag of readers. */
const WATCH_EVERY_MS = 1000
/** Placement follows the load of hosts with about this delay. A measurement costs a host almost nothing. */
const MEASURE_HOSTS_EVERY_MS = 4000

export interface RegionMaintenanceOptions {
  readonly certificates: CertificateUpkeep
  readonly control: RegionControl
  readonly hosts: Hosts
  readonly maintenanceMode: MaintenanceMode
  readonly observer: InstanceObserver
  readonly zones: StorageZones
  readonly fleet: Fleet
  readonly released: ReleasedVolumes
  /** undefined on a single machine. */
  readonly missedSettings: MissedSettings | undefined
  readonly storage: StorageMaintenance
  readonly storageNodes: RegionStorage
  readonly recordFormats: RecordFormats
  readonly topology: TopologyUpdates
  readonly logExports: LogExports
  readonly activity: ActivityDelivery
  readonly insights: InsightsDelivery
  readonly secrets: RegionSecrets
  readonly say: (line: string) => void
}

export class RegionMaintenance {
  readonly #options: RegionMaintenanceOptions
  readonly #faults: FaultRequests
  readonly #stopped = new AbortController()
  readonly #services: ServiceSchedule
  readonly #former: FormerVolumes
  #removingFormer: Promise<void> | undefined
  /** The nodes that had not answered for `LOST_AFTER_MS` at the last check. */
  #lost: ReadonlySet<string> = new Set()
  #unready: readonly UnreadyCopy[] | undefined
  #running: Promise<unknown> = Promise.resolve()

  constructor(options: RegionMaintenanceOptions) {
    this.#options = options
    const { control, fleet, hosts, zones, storage, say } = options
    this.#services = new ServiceSchedule(control.accounts, say)
    this.#faults = new FaultRequests({
      tell: (instance, command) => hosts.tell(instance, command),
      nodes: () => zones.status().map(({ id }) => id),
      inject: (node, fault) => zones.injectFault(node, fault),
    })
    this.#former = new FormerVolumes({
      store: control.store,
      volumes: fleet.volumes,
      releaseVolume: (volume) => control.snapshots.releaseVolume(volume),
      // A copy would wait for a silent host, and keep the former volumes of other clusters waiting too.
      canCopy: () => storage.report.space?.level === 'ample' && !options.storageNodes.hasAbsentCopies,
      isScarce: () => isScarce(storage.report.space?.level ?? 'ample'),
      hasBackup: (volume) => control.archives.history.hasBackup(volume),
      say: (line) => this.#stopped.signal.aborted || say(line),
    })
  }

  start(): void {
    const { dependencies, membership } = this.#options.fleet
    const isStopping = (): boolean => this.#stopped.signal.aborted
    const health = new FleetHealth(dependencies, membership, {
      lostAfterMs: LOST_AFTER_MS,
      isInMaintenance: (node) => this.#options.maintenanceMode.covers(machineOf(node)),
    })
    const { control, hosts, observer } = this.#options
    const passwords = new UnconfirmedPasswords({ store: control.store, hosts, observer })
    const healEveryMs = (): number =>
      Math.min(Math.max(HEAL_EVERY_MS, health.groups * HEAL_GROUP_MS), LOST_AFTER_MS / 4)
    this.#services.start()
    this.#running = Promise.all([
      this.#every(healEveryMs, () => this.#checkNodes(health)),
      this.#every(healEveryMs, () => this.#options.storageNodes.maintain(this.#lost, this.#unready)),
      this.#every(HEAL_EVERY_MS, () => this.#options.control.snapshots.completeRestores(Date.now())),
      this.#every(WATCH_EVERY_MS, () => this.#watch()),
      this.#every(WATCH_EVERY_MS, async () => this.#options.maintenanceMode.expire()),
      this.#every(RETAIN_EVERY_MS, () => this.#options.storage.collectExpiredHistory()),
      this.#every(ARCHIVE_EVERY_MS, () => this.#options.control.archives.follow(Date.now())),
      this.#every(SNAPSHOTS_EVERY_MS, () => this.#runBackupSchedules()),
      this.#every(FORMER_VOLUMES_EVERY_MS, () => this.#removeFormerVolumes()),
      this.#every(FORMER_VOLUMES_EVERY_MS, () => this.#options.released.continueRemovals()),
      this.#every(MISSED_SETTINGS_EVERY_MS, async () => this.#options.missedSettings?.send()),
      this.#every(WATCH_EVERY_MS, async () => passwords.repeat()),
      this.#every(CERTIFICATES_EVERY_MS, () => this.#options.certificates.run(isStopping)),
      this.#every(CHECK_KEYS_EVERY_MS, () => this.#options.control.checkKeys()),
      this.#every(SEND_ACTIVITY_EVERY_MS, () => this.#options.activity.run(isStopping)),
      this.#every(OPEN_SECRETS_EVERY_MS, () => this.#options.secrets.check()),
      this.#every(EXPORT_LOGS_EVERY_MS, () => this.#options.logExports.run(isStopping)),
    ])
    // `stop` does not wait for these: they end when the fleet is closed, and the next region continues them.
    void this.#every(healEveryMs, () => health.repair())
    void this.#every(TRIM_EVERY_MS, () => this.#options.storage.trimHistory())
    void this.#every(MEASURE_HOSTS_EVERY_MS, () => hosts.measureMachines())
    void this.#every(INSIGHTS_EVERY_MS, () => this.#options.insights.run())
    void this.#removeOrphanedVolumes()
    void this.#checkKeys()
  }

  async #every(ms: number | (() => number), work: () => Promise<unknown>): Promise<void> {
    for (;;) {
      try {
        await pause(typeof ms === 'number' ? ms : ms(), undefined, { signal: this.#stopped.signal })
      } catch {
        return
      }
      try {
        await work()
      } catch (error) {
        if (!this.#stopped.signal.aborted) this.#options.say(`storage: ${messageOf(error)}`)
      }
    }
  }

  /** Nodes that were away get what they have missed; zones that hang are restarted. */
  async #checkNodes(health: FleetHealth): Promise<void> {
    const { storage, zones } = this.#options
    const { nodes, lost, unready } = await health.check()
    this.#lost = new Set(lost)
    this.#unready = unready
    storage.handleNodeStatus(nodes, zones.status().length, unready)
    zones.restartHung(this.#lost, LOST_AFTER_MS)
    await this.#options.recordFormats.update(nodes, zones.status().length)
  }

  async #watch(): Promise<void> {
    limitHeapGrowth(this.#options.control.store.clusters().length)
    const { control, hosts, observer, storage, topology, fleet } = this.#options
    await runScheduledMaintenance(control, new Date())
    const seen = hosts.seen()
    storage.recordInstanceLimits(seen)
    await topology.refresh()
    const clusters = control.store.clusters().map(({ name, writer, volume }) => ({
      names: control.store.instancesOf(name).map((instance) => instance.name),
      writer,
      volume,
    }))
    await this.#faults.handleRequests(clusters, seen)
    const working = clusters.filter(({ names }) => names.every((name) => seen.get(name)?.waitingSinceMs == null))
    // A copy that is being repaired must not delay the failover of another cluster.
    const unaffected = new Set(working.map(({ volume }) => volume))
    const unready = (this.#unready ?? []).filter(({ volume }) => !unaffected.has(volume))
    const answers = working.length < clusters.length && (await storageAnswers(fleet, unready))
    observer.storageAnswersSinceMs = answers ? (observer.storageAnswersSinceMs ?? performance.now()) : null
  }

  async #runBackupSchedules(): Promise<void> {
    const { archives, snapshots, verifier } = this.#options.control
    await snapshots.runSchedule(Date.now())
    await archives.runSchedule(Date.now())
    await verifier.runSchedule(Date.now())
  }

  /** Copying data may take long. Nothing waits for it: the next call continues, perhaps in the next region. */
  async #removeFormerVolumes(): Promise<void> {
    this.#removingFormer ??= this.#former.removeUnused().finally(() => {
      this.#removingFormer = undefined
    })
  }

  async #removeOrphanedVolumes(): Promise<void> {
    const { control, fleet, say } = this.#options
    try {
      const released = await this.#options.released.list()
      const isKnown = (id: VolumeId) =>
        released.includes(id) || control.store.clusters().some((cluster) => volumesOf(cluster).includes(id))
      for (const line of await removeOrphanedVolumes(fleet.volumes, isKnown)) say(line)
    } catch (error) {
      if (!this.#stopped.signal.aborted) say(`volumes: ${messageOf(error)}`)
    }
  }

  /** Checks the root key. Everything that needs no key continues without it. */
  async #checkKeys(): Promise<void> {
    const { control, say } = this.#options
    try {
      await control.security.keys.check()
    } catch (error) {
      say(`kms: keys cannot be used. ${messageOf(error)}`)
    }
  }

  /** No work begins any more. @returns a function that waits for the work that is being done */
  stop(): () => Promise<unknown> {
    this.#stopped.abort()
    this.#options.insights.stop()
    const servicesEnded = this.#services.stop()
    return () => Promise.all([this.#running, servicesEnded])
  }
}
