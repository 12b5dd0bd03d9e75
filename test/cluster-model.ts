/**
 * A simulated cluster: instances that start, end, crash, hang, lose their storage and are fenced, and a control plane that
 * carries out what `planCluster` returns, gets reports late, and can die at any moment. Commands, database and decisions are
 * the real ones; hosts and time are simulated. Everything follows from a seed.
 */

import assert from 'node:assert/strict'
import type { Random } from '../sim/random.ts'
import { AWS_SERVICES } from '../src/api/aws-services.ts'
import type { Observation } from '../src/cluster/decisions/availability.ts'
import { currentBacktrack } from '../src/cluster/decisions/backtrack.ts'
import { planCluster, primaryAddress, stalledReaders } from '../src/cluster/decisions/cluster-plan.ts'
import type { ClusterState } from '../src/cluster/decisions/cluster-state.ts'
import { type Decision, decisionAfterRemoval } from '../src/cluster/decisions/decision.ts'
import { type Action, isAction, type Move } from '../src/cluster/decisions/plan-steps.ts'
import { decisionToMove } from '../src/cluster/reconcile/instance-move.ts'
import { type DecisionContext, recordDecision } from '../src/cluster/reconcile/record-decision.ts'
import type { StartRequests } from '../src/cluster/reconcile/start-requests.ts'
import { earlierVersion } from '../src/cluster/volumes/history-point.ts'
import { RegionControl } from '../src/control/region-control.ts'
import type { InstanceHosts, StopMode } from '../src/host/interface/host-agent.ts'
import type { ObservedInstance } from '../src/host/interface/observed-instance.ts'
import { updateObserved } from '../src/host/interface/observed-instance.ts'
import type { InstanceReport } from '../src/instance/messages/instance-report.ts'
import type { BackupStores } from '../src/jobs/snapshots/backup-stores.ts'
import type { VolumeId } from '../src/protocol/lsn.ts'
import { type ClusterRecord, type InstanceRecord, machineOf } from '../src/records/clusters/cluster-records.ts'
import { ControlStore } from '../src/records/clusters/control-store.ts'
import { defaultClusterSettings, defaultInstanceSettings } from '../src/records/settings/defaults.ts'
import type { CertificateAuthorities } from '../src/services/certificates/authority.ts'
import { LogStore } from '../src/services/logs/log-store.ts'
import type { Volumes } from '../src/volume/volumes.ts'
import { ENGINE, NAMES, PORT, reportOf } from './cluster-records.ts'
import { MemoryRootKey } from './memory-root-key.ts'
import { ModelInstance } from './model-instance.ts'
import { ModelMachines } from './model-machines.ts'

export const CLUSTER = 'demo'

const TICK_MS = 100
const REPORT_EVERY_MS = 500
/** A host kills an instance that has not stopped after this time. */
const STOP_MS_MAX = 100_000
const STEADY_MS = 60_000
/** A host kills an instance that does not stop after 100 s, and failed starts are repeated within 10 s. */
export const SETTLED_MS_MAX = 150_000
/** The maximum number of decisions at one time, because no decision may be repeated. */
const DECISIONS_MAX = 6

interface RunningStep {
  readonly endMs: number
  /** The machine whose agent carries it out. */
  readonly machine?: string
  /** The effect on the host, which also happens when the control plane has died meanwhile. */
  readonly onHost: () => void
  /** What the control plane does afterwards. */
  readonly afterwards?: () => void
}

export class ClusterModel {
  readonly store = ControlStore.open(':memory:')
  readonly processes = new Map<string, ModelInstance>()
  /** Processes of instances that were moved or forgotten, by their machines. */
  readonly strays = new Map<ModelInstance, string>()
  readonly machines: ModelMachines
  readonly decisions: Decision[] = []
  readonly #decisionContext: DecisionContext = {
    region: 'local-1',
    account: '123456789012',
    store: this.store,
    hosts: { machines: () => this.machines.observed },
    onDecision: () => {},
  }
  readonly #random: Random
  readonly #writerOfTerm = new Map<number, string>()
  readonly #roleOfRun = new Map<string, string>()
  readonly #seen = new Map<string, ObservedInstance>()
  readonly #running = new Map<string, RunningStep>()
  readonly #failures = new Map<string, number>()
  #stalled: ClusterState['stalled'] = new Map()
  /** Instances whose next start fails. */
  readonly #failingStarts = new Set<string>()
  #control: RegionControl | undefined
  #nowMs = 0
  /** The current epoch of each volume. */
  readonly #epochs = new Map<VolumeId, number>()
  /** No process can open them any more. */
  readonly #retired = new Set<VolumeId>()
  /** Writers that open them do not write (`write-hold.ts`). */
  readonly #held = new Set<VolumeId>()
  /** The major version of the data in each volume. */
  readonly #formats = new Map<VolumeId, string>()
  /** How many commits each volume contains, including those of the volume that it started from. */
  readonly #commits = new Map<VolumeId, number>()
  /** Volumes whose data is being upgraded. An interrupted upgrade cannot continue. */
  readonly #converted = new Set<VolumeId>()
  /** Releases that do not start. */
  readonly #broken = new Set<string>()
  #volumes = 0
  #storageUpSinceMs: number | null = 0
  /** The control plane does nothing until this time, like a stopped process. */
  #stalledUntilMs = 0
  #isStalled = false
  #watchingSinceMs = 0
  /** When a killed control plane starts again. */
  #restartMs = Number.POSITIVE_INFINITY
  #names = 0
  #addresses = 0
  #releases = 0

  /** @param zones those of the machines */
  constructor(random: Random, zones: readonly string[] = ['a']) {
    this.#random = random
    this.machines = new ModelMachines(random, zones)
    this.startControl()
  }

  get cluster(): ClusterRecord | undefined {
    return this.store.cluster(CLUSTER)
  }

  get instances(): InstanceRecord[] {
    return this.store.instancesOf(CLUSTER)
  }

  get nowMs(): number {
    return this.#nowMs
  }

  get #allProcesses(): ModelInstance[] {
    return [...this.processes.values(), ...this.strays.keys()]
  }

  #machineOf(instance: string): string {
    return this.store.machineOf(instance) ?? ''
  }

  #isReachable(instance: string): boolean {
    return this.machines.isReachable(this.#machineOf(instance))
  }

  /** Instances that can acknowledge a commit now. */
  get acknowledging(): ModelInstance[] {
    return this.#allProcesses.filter(
      ({ epoch, volume, converts }) => !converts && epoch === this.#epochOf(volume) && !this.#held.has(volume),
    )
  }

  /** Whether all of the cluster is in its desired state. */
  get isSettled(): boolean {
    const { cluster, instances, processes, acknowledging } = this
    if (cluster !== undefined && currentBacktrack(cluster) !== undefined) return false
    if (cluster?.upgrade?.is === 'installing' || cluster?.upgrade?.is === 'returning') return false
    // That the last instance is gone, and that an upgrade is complete, is recorded only while the cluster's key can be used.
    if (cluster?.wanted === 'running' && instances.length === 0)
      if (cluster.writer !== null || cluster.upgrade !== undefined) return false
    if (cluster === undefined || cluster.wanted === 'stopped' || instances.length === 0)
      return processes.size === 0 && instances.every(({ stage, renamingTo }) => stage === 'live' && !renamingTo)
    const primary = primaryAddress({ cluster, instances })
    return (
      cluster.failover === null &&
      cluster.upgrade === undefined &&
      processes.size === instances.length &&
      acknowledging.length === 1 &&
      acknowledging[0]?.name === cluster.writer &&
      instances.every(({ name, run, stage, availableRun }) => {
        const process = processes.get(name)
        const isReader = name !== cluster.writer
        return (
          stage === 'live' &&
          availableRun === run &&
          process?.run === run &&
          process.version === cluster.engineVersion &&
          process.role === (isReader ? 'reader' : 'writer') &&
          process.isHealthy(this.#nowMs) &&
          (!isReader || process.primary?.host === primary?.host)
        )
      })
    )
  }

  // -------------------------------------------------------------- commands

  /** A command of a user, which may be refused. */
  command(command: (control: RegionControl) => unknown): void {
    if (this.#control === undefined) return
    try {
      command(this.#control)
    } catch (error) {
      if (!(error instanceof Error) || error.name !== 'ControlPlaneError') throw error
    }
    this.#checkTerms()
  }

  createCluster(instances: number): void {
    this.command((control) => {
      control.createClusterFrom(
        {
          name: CLUSTER,
          ...ENGINE,
          masterUser: 'postgres',
          masterPassword: 'secret',
          databaseName: null,
          zones: null,
          settings: defaultClusterSettings(ENGINE, PORT),
          storageKey: null,
        },
        null,
      )
      for (let i = 0; i < instances; i++) this.createInstance()
    })
  }

  createInstance(): void {
    const name = `${CLUSTER}-${++this.#names}`
    const settings = { ...defaultInstanceSettings(ENGINE), promotionTier: this.#random.below(3) }
    this.command((control) => control.createInstance({ name, cluster: CLUSTER, zone: null, settings }))
  }

  /** Rewinds to an earlier point of the current volume, or of an earlier one. */
  backtrack(): void {
    const { cluster } = this
    const volume = this.#random.chance(0.5) ? cluster?.formerVolumes?.at(0)?.volume : cluster?.volume
    const point = { cluster: CLUSTER, volume: volume ?? (1 as VolumeId), lsn: 7 }
    const engineVersion = cluster && earlierVersion(cluster, point.volume)
    this.command((control) =>
      control.backtrackCluster(CLUSTER, { ...point, ...(engineVersion && { engineVersion }) }, null),
    )
  }

  upgrade(): void {
    const engineVersion = `${this.#majorVersion}.${100 + ++this.#releases}`
    if (this.#random.chance(0.2)) this.#broken.add(engineVersion)
    this.command((control) => control.modifyCluster(CLUSTER, { engineVersion }, true))
  }

  get #majorVersion(): number {
    return Number(this.cluster?.engineVersion.split('.')[0] ?? 17)
  }

  upgradeToNextMajor(): void {
    const engineVersion = `${this.#majorVersion + 1}.1`
    const upgradeGroups = { cluster: 'new', instance: 'new' }
    this.command((control) => control.modifyCluster(CLUSTER, { engineVersion, upgradeGroups }, true))
  }

  renameInstance(name: string): void {
    this.command((control) => control.modifyInstance(name, { newName: `${CLUSTER}-${++this.#names}` }, true))
  }

  // -------------------------------------------------------------- faults

  crash(name: string): void {
    this.processes.delete(name)
  }

  /**
   * The control plane no longer reaches a machine.
   * @param how `agent`: its instances work as before; `network`: they reach no storage; `power`: they end
   */
  loseHost(machine: string, how: 'agent' | 'network' | 'power'): void {
    this.machines.setLink(machine, false, this.#nowMs)
    for (const process of this.#processesOn(machine)) {
      if (how === 'network') process.isCutOff = true
      if (how === 'power' && !this.strays.delete(process)) this.processes.delete(process.name)
    }
  }

  restoreHost(machine: string): void {
    this.machines.setLink(machine, true, this.#nowMs)
    for (const process of this.#processesOn(machine)) process.isCutOff = false
  }

  /** The machine is switched off, and leaves the region. */
  removeHost(machine: string): void {
    this.machines.remove(machine)
    if (this.machines.find(machine) !== undefined) return
    this.loseHost(machine, 'power')
    for (const { name } of this.store.instancesOn(machine)) this.#seen.delete(name)
  }

  #processesOn(machine: string): ModelInstance[] {
    return this.#allProcesses.filter((each) => (this.strays.get(each) ?? this.#machineOf(each.name)) === machine)
  }

  failNextStart(name: string): void {
    this.#failingStarts.add(name)
  }

  /** An unknown process opens the volume. */
  fence(): void {
    if (this.cluster !== undefined && !this.#retired.has(this.cluster.volume)) this.#nextEpoch(this.cluster.volume)
  }

  /** @returns 0 for a volume that was not opened yet */
  #epochOf(volume: VolumeId): number {
    return this.#epochs.get(volume) ?? 0
  }

  #nextEpoch(volume: VolumeId): number {
    const epoch = this.#epochOf(volume) + 1
    this.#epochs.set(volume, epoch)
    return epoch
  }

  set storageIsUp(isUp: boolean) {
    this.#storageUpSinceMs = isUp ? (this.#storageUpSinceMs ?? this.#nowMs) : null
  }

  /** What the region hears from the KMS. */
  set keyIsUsable(isUsable: boolean) {
    if (this.#control === undefined || this.cluster === undefined || this.cluster.stage === 'deleting') return
    if (isUsable === (this.cluster.keyProblem === undefined)) return
    const problem = { code: 'DisabledException', reason: 'It is disabled.', sinceMs: 0 } as const
    this.#decide(isUsable ? { kind: 'key-usable' } : { kind: 'key-refused', problem })
  }

  get #storageIsUp(): boolean {
    return this.#storageUpSinceMs !== null
  }

  /** Like SIGSTOP, and later SIGCONT. */
  stallControl(ms: number): void {
    this.#stalledUntilMs = this.#nowMs + ms
  }

  /** Like SIGKILL, with a restart later. Running steps may or may not have had their effect on the hosts. */
  killControl(): void {
    if (this.#control === undefined) return
    this.#control = undefined
    for (const { onHost } of this.#running.values()) if (this.#random.chance(0.5)) onHost()
    this.#running.clear()
    this.#seen.clear()
    this.#failures.clear()
    this.#stalled = new Map()
    this.#restartMs = this.#nowMs + this.#random.between(0, 5000)
  }

  /** It reads the database, and adopts running instances. */
  startControl(): void {
    if (this.#control !== undefined) return
    const hosts: Partial<InstanceHosts> = {
      machines: () => this.machines.observed,
      newAddress: () => this.#newAddress(),
      seen: () => this.#seen,
      onChange: () => {},
      tell: () => {},
    }
    this.#control = new RegionControl({
      store: this.store,
      hosts: hosts as InstanceHosts,
      observer: { observe: () => this.#observe() },
      names: NAMES,
      zones: ['a', 'b', 'c'],
      authorities: { list: () => [], resolve: (id: string) => ({ id }) } as unknown as CertificateAuthorities,
      logGroups: new LogStore(':memory:'),
      services: AWS_SERVICES,
      newLogGroups: () => new LogStore(':memory:'),
      rootKey: new MemoryRootKey(),
      // The loops of the control plane do not run, as the model has its own.
      volumes: { newId: () => ++this.#volumes } as unknown as Volumes,
      startRequests: { certificateUntilMs: () => null } as unknown as StartRequests,
      backups: {} as BackupStores,
      giveKeys: async () => {},
      runExport: () => new Promise(() => {}),
      storage: () => ({ space: null, localFreeBytes: null }),
      onDecision: () => {},
      logError: () => {},
    })
    // The first control plane creates the cluster at once.
    if (this.#nowMs > 0) this.machines.forget(this.#nowMs)
  }

  #newAddress(): string {
    return `127.20.0.${++this.#addresses}`
  }

  /** Ends all faults, except that hanging instances continue to hang. */
  heal(): void {
    this.storageIsUp = true
    this.#failingStarts.clear()
    for (const { name } of this.machines.observed) this.restoreHost(name)
    // A cluster without instances has completed its upgrade without trying the release.
    if (this.cluster !== undefined && this.cluster.upgrade === undefined)
      this.#broken.delete(this.cluster.engineVersion)
    this.startControl()
    this.keyIsUsable = true
  }

  get waits(): string[] {
    const state = this.#state()
    return state === undefined ? [] : planCluster(state).flatMap((step) => (step.do === 'wait' ? step.for : []))
  }

  describe(): string {
    const { cluster, instances } = this
    const processes = [...this.processes.values()].map((each) => ({ ...each, state: each.state(this.#nowMs) }))
    return JSON.stringify(
      { cluster, instances, processes, seen: [...this.#seen.values()], machines: this.machines.observed },
      undefined,
      1,
    )
  }

  // -------------------------------------------------------------- observations

  #reportOf(process: ModelInstance): InstanceReport {
    return reportOf(process.name, process.report(this.#nowMs, this.#storageIsUp))
  }

  #observeInstance(name: string, now: Pick<ObservedInstance, 'run' | 'phase' | 'report' | 'reason'>): void {
    this.#seen.set(name, updateObserved(this.#seen.get(name), { name, ...now }, this.#nowMs))
  }

  /** A machine sends its state. */
  #adopt(machine: string): void {
    for (const process of this.#processesOn(machine)) {
      if (this.strays.delete(process)) continue
      const report = process.isSilent ? null : this.#reportOf(process)
      this.#observeInstance(process.name, { run: report?.run ?? null, phase: 'running', report, reason: null })
    }
  }

  /** Delivers reports and the ends of processes with a delay. */
  #hear(): void {
    for (const { name, contact } of this.machines.notice(this.#nowMs)) {
      if (contact === 'answers') this.#adopt(name)
      else if (this.machines.observed.length > 1)
        for (const instance of this.store.instancesOn(name)) this.#seen.delete(instance.name)
    }
    for (const [name, before] of this.#seen) {
      if (before.phase === 'gone' || !this.#isReachable(name)) continue
      const process = this.processes.get(name)
      if (process === undefined) {
        if (this.#random.chance(0.5))
          this.#observeInstance(name, { run: before.run, phase: 'gone', report: before.report, reason: 'it ended' })
        continue
      }
      const isDue = this.#nowMs - before.reportedAtMs >= REPORT_EVERY_MS || this.#random.chance(0.3)
      if (!process.isSilent && isDue)
        this.#observeInstance(name, {
          run: process.run,
          phase: 'running',
          report: this.#reportOf(process),
          reason: null,
        })
    }
  }

  // -------------------------------------------------------------- the loop

  #observe(): Observation {
    return {
      nowMs: this.#nowMs,
      seen: this.#seen,
      watchingSinceMs: this.#watchingSinceMs,
      storageAnswersSinceMs: this.#storageUpSinceMs,
    }
  }

  #state(): ClusterState | undefined {
    const { cluster, instances } = this
    for (const name of this.#failures.keys()) {
      const sinceMs = this.#seen.get(name)?.availableSinceMs
      if (sinceMs != null && this.#nowMs - sinceMs > STEADY_MS) this.#failures.delete(name)
    }
    if (cluster === undefined) return undefined
    const state: ClusterState = {
      ...this.#observe(),
      cluster,
      instances,
      machines: this.machines.observed,
      failures: this.#failures,
      stalled: this.#stalled,
    }
    this.#stalled = stalledReaders(state)
    return { ...state, stalled: this.#stalled }
  }

  #look(): void {
    for (let decisions = 0; ; decisions++) {
      const state = this.#state()
      if (state === undefined) return
      const steps = planCluster(state)
      const decision = steps.find((step) => step.do === 'decide')
      if (decision === undefined) {
        for (const step of steps) if (isAction(step)) this.#begin(step, state)
        return
      }
      assert(decisions < DECISIONS_MAX, `the plan does not settle: ${JSON.stringify(decision)}`)
      this.#decide(decision.decision)
      // It dies after the decision was committed, and before any step.
      if (this.#random.chance(0.01)) {
        this.killControl()
        return
      }
    }
  }

  #decide(decision: Decision): void {
    const { cluster, instances } = this
    assert(cluster !== undefined)
    const { upgrade } = cluster
    if (decision.kind === 'data-upgraded' && upgrade?.is === 'converting')
      assert.equal(this.#commitsIn(upgrade.volume), this.#commitsIn(cluster.volume), 'an upgrade loses commits')
    recordDecision(this.#decisionContext, { cluster, instances }, decision)
    this.decisions.push(decision)
    if (decision.kind === 'restart' && decision.reason !== 'moved')
      this.#failures.set(decision.instance, (this.#failures.get(decision.instance) ?? 0) + 1)
    this.#checkTerms()
  }

  #checkTerms(): void {
    const { cluster } = this
    if (cluster === undefined || cluster.writer === null) return
    const { term, writer } = cluster
    const known = this.#writerOfTerm.get(term) ?? writer
    assert.equal(writer, known, `term ${term} has two writers`)
    this.#writerOfTerm.set(term, writer)
  }

  #begin(step: Action, state: ClusterState): void {
    const key = 'instance' in step ? step.instance : step.do === 'install-engine' ? '#engine' : '#volume'
    if (this.#running.has(key)) return
    if (step.do === 'forget' || (step.do === 'move' && step.isLost)) this.#abandon(step)
    else if ('instance' in step) this.#running.set(key, this.#request(step.instance, this.#carryOut(step, state)))
    else this.#running.set(key, this.#carryOut(step, state))
  }

  /** Gives up an instance on a lost host, which takes no time. */
  #abandon(step: Action & { readonly do: 'forget' | 'move' }): void {
    const instance = this.store.instance(step.instance)
    const process = this.processes.get(step.instance)
    assert(instance !== undefined)
    assert.notEqual(this.machines.find(machineOf(instance))?.contact, 'answers', 'an answering host counts as lost')
    if (process !== undefined) this.strays.set(process, machineOf(instance))
    this.processes.delete(step.instance)
    this.#seen.delete(step.instance)
    if (step.do === 'forget') this.#decide(decisionAfterRemoval(instance))
    else this.#move(step)
  }

  #move(step: Move): void {
    assert(!this.processes.has(step.instance), `${step.instance} moves while it runs`)
    const decision = decisionToMove({ store: this.store, hosts: { newAddress: () => this.#newAddress() } }, step)
    if (decision !== undefined) this.#decide(decision)
  }

  /** A request has no effect if the host cannot be reached, and fails when that has fallen silent. */
  #request(instance: string, { endMs, onHost, afterwards }: RunningStep): RunningStep {
    const machine = this.#machineOf(instance)
    assert.equal(this.machines.find(machine)?.contact, 'answers', 'a step waits for a host that does not answer')
    return {
      endMs,
      machine,
      onHost: () => this.machines.isReachable(machine) && onHost(),
      afterwards: () => this.machines.isReachable(machine) && afterwards?.(),
    }
  }

  #carryOut(step: Action, state: ClusterState): RunningStep {
    const soonMs = this.#nowMs + this.#random.between(0, 400)
    const putCluster = (change: Partial<ClusterRecord>) => {
      if (this.cluster?.stage === 'creating') this.store.putCluster({ ...this.cluster, ...change })
    }
    switch (step.do) {
      case 'order':
      case 'branch-member':
      case 'dispose-volume':
        throw new Error('the model has one writer')
      case 'create-volume':
        return { endMs: soonMs, onHost: () => {}, afterwards: () => putCluster({ stage: 'live' }) }
      case 'branch-for-upgrade': {
        const { volume, upgrade } = state.cluster
        assert(upgrade?.is === 'stopping')
        const isDone = this.#storageIsUp
        return {
          endMs: this.#nowMs + this.#random.between(0, 4000),
          onHost: () => {
            if (!isDone) return
            this.#held.add(volume)
            this.#nextEpoch(volume)
            this.#copyData(volume, upgrade.volume)
          },
          afterwards: () =>
            isDone &&
            this.#decide(
              this.#random.chance(0.9) ? { kind: 'upgrade-branched' } : { kind: 'upgrade-failed', why: 'refused' },
            ),
        }
      }
      case 'retire-earlier-volume': {
        const { upgrade } = state.cluster
        assert(upgrade?.is === 'retiring')
        return this.#retire(upgrade.volume, { kind: 'earlier-volume-retired' })
      }
      case 'discard-branch': {
        const { upgrade } = state.cluster
        assert(upgrade?.is === 'returning')
        this.#held.delete(state.cluster.volume)
        return this.#retire(upgrade.volume, { kind: 'upgrade-discarded' })
      }
      case 'remove-volume':
        return { endMs: soonMs, onHost: () => {}, afterwards: () => this.store.removeCluster(CLUSTER) }
      case 'branch-volume': {
        const backtrack = state.cluster.backtracks?.at(-1)?.state
        assert(backtrack?.is === 'branching')
        // Sometimes the point is no longer kept.
        return {
          endMs: soonMs,
          onHost: () => this.#copyData(backtrack.from.volume, backtrack.volume),
          afterwards: () =>
            this.#decide(
              this.#random.chance(0.8) ? { kind: 'backtrack' } : { kind: 'backtrack-failed', why: 'too old' },
            ),
        }
      }
      case 'install-engine':
        return {
          endMs: this.#nowMs + this.#random.between(0, 4000),
          onHost: () => {},
          // The cluster can be deleted meanwhile.
          afterwards: () =>
            this.cluster !== undefined &&
            this.#decide(
              this.#random.chance(0.8)
                ? { kind: 'upgrade', volume: ++this.#volumes as VolumeId }
                : { kind: 'upgrade-failed', why: 'no such package' },
            ),
        }
      case 'retire-volume': {
        const backtrack = state.cluster.backtracks?.at(-1)?.state
        assert(backtrack?.is === 'retiring')
        return this.#retire(backtrack.volume, { kind: 'volume-retired' })
      }
      case 'end':
        return { endMs: this.#endMs(step.instance, step.how), onHost: () => this.#endProcess(step.instance) }
      case 'forget':
      case 'move':
      case 'remove':
        return {
          endMs: this.#endMs(step.instance, 'stop'),
          onHost: () => this.#endProcess(step.instance),
          afterwards: () => {
            this.#seen.delete(step.instance)
            const instance = this.store.instance(step.instance)
            if (step.do === 'move') this.#move(step)
            else if (instance !== undefined) this.#decide(decisionAfterRemoval(instance))
          },
        }
      case 'follow':
        return { endMs: soonMs, onHost: () => this.processes.get(step.instance)?.follow(step.primary) }
      case 'start':
        return { endMs: soonMs, onHost: this.#startOf(step.instance, state) }
    }
  }

  /** Much slower than a start, as that must not matter. */
  #retire(volume: VolumeId, decision: Decision): RunningStep {
    const isDone = this.#storageIsUp
    return {
      endMs: this.#nowMs + this.#random.between(0, 4000),
      onHost: () => {
        if (isDone) this.#nextEpoch(volume)
        if (isDone) this.#retired.add(volume)
      },
      afterwards: () => isDone && this.cluster !== undefined && this.#decide(decision),
    }
  }

  #commitsIn(volume: VolumeId): number {
    return this.#commits.get(volume) ?? 0
  }

  /** Repeated, it changes nothing. */
  #copyData(from: VolumeId, to: VolumeId): void {
    if (this.#commits.has(to)) return
    this.#commits.set(to, this.#commitsIn(from))
    this.#formats.set(to, this.#formats.get(from) ?? '17')
  }

  #endMs(name: string, how: StopMode): number {
    const process = this.processes.get(name)
    if (process === undefined || how === 'kill') return this.#nowMs + this.#random.between(50, 300)
    return this.#nowMs + (process.isSilent ? STOP_MS_MAX : this.#random.between(100, 3000))
  }

  #endProcess(name: string): void {
    this.processes.delete(name)
    const before = this.#seen.get(name)
    if (before !== undefined)
      this.#observeInstance(name, { run: before.run, phase: 'gone', report: before.report, reason: 'stopped' })
  }

  /** The role is chosen when the step begins. */
  #startOf(name: string, { cluster, instances }: ClusterState): () => void {
    const instance = instances.find((each) => each.name === name)
    assert(instance !== undefined)
    const { run } = instance
    const { upgrade } = cluster
    const converts = upgrade?.is === 'converting'
    const { volume, version } = converts
      ? { volume: upgrade.volume, version: upgrade.to }
      : { volume: cluster.volume, version: cluster.engineVersion }
    const role = cluster.writer === name ? 'writer' : 'reader'
    const primary = role === 'writer' ? null : primaryAddress({ cluster, instances })
    const key = `${name} ${run}`
    assert.equal(role, this.#roleOfRun.get(key) ?? role, `run ${run} of ${name} has two roles`)
    this.#roleOfRun.set(key, role)
    return () => {
      assert(!this.processes.has(name), `${name} is started twice`)
      const isInterrupted = converts && this.#converted.has(volume)
      if (this.#failingStarts.delete(name) || this.#broken.has(version) || isInterrupted) {
        this.#observeInstance(name, { run, phase: 'gone', report: null, reason: 'the start failed' })
        return
      }
      const [major = ''] = version.split('.')
      const format = this.#formats.get(volume) ?? '17'
      if (converts) {
        assert.notEqual(format, major)
        this.#converted.add(volume)
        this.#formats.set(volume, major)
      } else assert.equal(format, major, 'the data has another version than the engine')
      const openMs = this.#nowMs + this.#random.between(50, 1500)
      const readyMs = openMs + this.#random.between(50, 1500)
      this.processes.set(
        name,
        new ModelInstance({ name, run, role, primary, volume, version, converts, openMs, readyMs }),
      )
      this.#observeInstance(name, { run, phase: 'running', report: null, reason: null })
    }
  }

  // -------------------------------------------------------------- time

  tick(): void {
    this.#nowMs += TICK_MS
    for (const process of this.#allProcesses) {
      const { volume } = process
      if (process.opensNow(this.#nowMs, this.#storageIsUp))
        process.epoch = this.#retired.has(volume) ? 0 : this.#nextEpoch(volume)
      const isFenced = process.epoch !== null && process.epoch < this.#epochOf(volume)
      if (process.noticeFencing(isFenced, this.#nowMs) === 'ended' && !this.strays.delete(process)) {
        if (this.#control !== undefined && this.#seen.has(process.name) && this.#isReachable(process.name))
          this.#observeInstance(process.name, {
            run: process.run,
            phase: 'gone',
            report: this.#reportOf(process),
            reason: 'another process opened its volume',
          })
        this.processes.delete(process.name)
      }
    }
    for (const { volume } of this.acknowledging) this.#commits.set(volume, this.#commitsIn(volume) + 1)
    const written = new Set(this.acknowledging.map(({ volume }) => volume))
    assert(written.size <= 1, 'two volumes accept commits: those of the older one will be lost')
    if (this.#nowMs >= this.#restartMs) {
      this.#restartMs = Number.POSITIVE_INFINITY
      this.startControl()
    }
    if (this.#control === undefined) return
    if (this.#nowMs < this.#stalledUntilMs) {
      this.#isStalled = true
      return
    }
    if (this.#isStalled) {
      // Timers fire before the reports of the meantime arrive.
      this.#isStalled = false
      this.#watchingSinceMs = this.#nowMs
      this.#look()
    }
    if (this.#control === undefined) return
    this.#hear()
    for (const [key, { endMs, machine, onHost, afterwards }] of [...this.#running]) {
      const hasFailed = machine !== undefined && this.machines.find(machine)?.contact !== 'answers'
      if (endMs > this.#nowMs && !hasFailed) continue
      this.#running.delete(key)
      onHost()
      afterwards?.()
    }
    this.#look()
  }

  advance(ms: number): void {
    for (const end = this.#nowMs + ms; this.#nowMs < end; ) this.tick()
  }

  /** @returns how long it took; undefined when the condition was not met in time */
  advanceUntil(condition: () => boolean, msMax: number): number | undefined {
    const startMs = this.#nowMs
    while (this.#nowMs - startMs < msMax) {
      if (condition()) return this.#nowMs - startMs
      this.tick()
    }
    return undefined
  }
}
