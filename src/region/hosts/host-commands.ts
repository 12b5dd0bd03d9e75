/** The active manager's part of `borealis host`: admits, drains and removes machines. */

import { readFileSync } from 'node:fs'
import { isAbsolute } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { hasCaughtUp } from '../../host/etcd/etcd-health.ts'
import { hasDnsName } from '../../host/peers/host-addresses.ts'
import { authorityHash, issueHostCertificate } from '../../host/peers/host-certificates.ts'
import { formatToken, INVITATION_MS, newSecret, secretHash } from '../../host/peers/invitation.ts'
import { FIRST_MACHINE } from '../../host/peers/machine.ts'
import { peerFiles, readCredentials, readRemovedHosts } from '../../host/peers/membership.ts'
import { usesExternalEtcd } from '../../host/peers/open-etcd.ts'
import { differingSettings } from '../../host/peers/shared-settings.ts'
import { isRestoredCopy } from '../../jobs/verification/restored-copy.ts'
import { FIRST_RECORD_FORMAT, RECORD_FORMAT } from '../../protocol/record.ts'
import { type ClusterRecord, machineOf as machineOfInstance } from '../../records/clusters/cluster-records.ts'
import { ControlPlaneError } from '../../records/control-plane-error.ts'
import { stageOf } from '../../records/machines/detection-setting.ts'
import { addInvitation, isInvited, type MachineRecord, machineOf } from '../../records/machines/machine-records.ts'
import { integer, oneOf, record, text } from '../../system/text/json-fields.ts'
import { UserError } from '../../system/user-error.ts'
import { storeProblem } from '../backup/store-checks.ts'
import type { Handlers, Say } from '../commands/control-socket.ts'
import { untilCaughtUp } from '../commands/host-catch-up.ts'
import { buildStatus } from '../commands/region-report.ts'
import type { HostStatus, JoinAnswer, JoinRequest } from '../messages/host-messages.ts'
import type { Region } from '../region.ts'
import { ZONES } from '../storage/storage-layout.ts'
import { checkJoiningEtcd } from './etcd-admission.ts'
import { machineName, removedMachines, zoneForNewMachine } from './machine-plan.ts'
import type { MembershipLoop, Revocation } from './membership-loop.ts'
import { parseHostAddress } from './own-address.ts'
import { drainStoppingHost } from './stopping-host.ts'

/** Each relay keeps a connection to every other one. */
export const HOSTS_MAX = 64
/** Certificates and the leases of readers allow for more. */
const CLOCK_DIFFERENCE_MS_MAX = 30_000
/** Includes the installation of etcd. */
const JOIN_MS_MAX = 120_000
const REMOVE_MS_MAX = 60_000
const CHECK_MS = 250

/** A stopping host waits 30 s in all, also for its failovers. */
const FLUSH_MS_MAX = 10_000

export class HostCommands {
  readonly #region: Region
  readonly #loop: MembershipLoop

  constructor(region: Region, loop: MembershipLoop) {
    this.#region = region
    this.#loop = loop
  }

  handlers() {
    return {
      status: async (_, _say, _client, origin) => ({
        ...(await buildStatus(this.#region, origin)),
        machines: this.#list(),
      }),
      invite: async (_, _say, _client, origin) => this.#invite(origin?.machine ?? this.#region.machines.self),
      join: (request, _, client) => this.#join(request, client),
      joined: ({ host }, _, client) => this.#joined(host, client),
      catchUp: (_, say, client, origin) => {
        const host = origin?.machine ?? this.#region.machines.self
        return untilCaughtUp(
          { region: this.#region, host, membershipProblem: () => this.#membershipProblem(host) },
          say,
          client,
        )
      },
      drainHost: ({ host, isCancelled }, say, client) =>
        isCancelled ? this.#cancelDraining(host) : this.#drain(host, say, client),
      startMaintenance: async (request) => {
        const [older] = this.#loop.managersWithoutMaintenanceMode
        if (older === undefined) return this.#region.maintenanceMode.start(request)
        throw new UserError(
          `${older} runs an older version of Borealis, and would ignore maintenance mode as the active manager: upgrade it`,
        )
      },
      handOver: ({ host }, say, client) => this.#handOver(host, say, client),
      removeHost: ({ host }, say, client) => this.#remove(host, say, client),
    } satisfies Partial<Handlers>
  }

  #list(): HostStatus[] {
    const { machines } = this.#region
    return this.#loop.list.machines.map(({ stage, isManager, ...machine }) => ({
      ...machine,
      state: stage !== 'joining' && machines.isSilent(machine.name) ? 'silent' : stage,
      manager: machine.name === machines.self ? 'active' : isManager ? 'standby' : null,
      ...this.#describe(machine.name),
      ...this.#contentOf(machine.name),
    }))
  }

  #describe(name: string): Pick<HostStatus, 'version' | 'backupStore' | 'problems'> {
    const { version, problems } = this.#loop.describe(name)
    const check = this.#region.storeChecks.results().find(({ host }) => host === name)
    const ofStore = check?.problem == null ? [] : [`cannot use the backup store: ${check.problem}`]
    return {
      version,
      ...(check && { backupStore: check.state }),
      problems: [...problems, ...ofStore, ...this.#region.failureDetection.problemsOf(name)],
    }
  }

  #contentOf(name: string): Pick<HostStatus, 'instances' | 'storageNodes'> {
    const { store, zones } = this.#region
    return {
      instances: store
        .instances()
        .flatMap((each) =>
          machineOfInstance(each) === name && !isRestoredCopy(store.cluster(each.cluster)) ? [each.name] : [],
        ),
      storageNodes: zones.status().flatMap(({ id, machine }) => (machine === name ? [id] : [])),
    }
  }

  /** @param host a name or an address @throws UserError */
  #find(host: string): MachineRecord {
    const found = this.#loop.list.machines.filter(({ name, address }) => host === name || host === address)
    if (found[0] === undefined || found.length > 1)
      throw new UserError(`there is no host ${JSON.stringify(host)}: see borealis host list`)
    return found[0]
  }

  /** @param waitsFor returns what is missing @throws UserError with that after `msMax` */
  async #wait(waitsFor: () => string | undefined, client: AbortSignal, msMax: number, say?: Say): Promise<void> {
    const endMs = performance.now() + msMax
    for (let said = ''; ; await pause(CHECK_MS, undefined, { signal: client })) {
      // The process is about to end, and the next manager gets the command.
      if (this.#region.state !== 'running') continue
      const missing = waitsFor()
      if (missing === undefined) return
      if (performance.now() > endMs) throw new UserError(missing)
      if (missing !== said) say?.(missing)
      said = missing
    }
  }

  // -------------------------------------------------------------- joining

  #invite(through: string): string {
    const { home, store } = this.#region
    const { address, port } = this.#find(through)
    const secret = newSecret()
    addInvitation(store.database, secretHash(secret), Date.now() + INVITATION_MS, Date.now())
    return formatToken({
      address,
      port,
      secret,
      authorityHash: authorityHash(readCredentials(home).authorityCertificate),
    })
  }

  /** @throws UserError, SystemError `InvalidField` */
  #checkNewcomer(request: JoinRequest): void {
    if (!isInvited(this.#region.store.database, secretHash(text(request.secret, 'secret')), Date.now()))
      throw new UserError('the token has expired: get another one with borealis host invite')
    const differenceMs = Math.abs(integer(request.nowMs, 'nowMs') - Date.now())
    if (differenceMs > CLOCK_DIFFERENCE_MS_MAX)
      throw new UserError(`the clock of this machine differs from the region's by ${Math.round(differenceMs / 1000)} s`)
    if (request.mountProblem !== null && this.#region.databases === undefined)
      throw new UserError(
        `this machine cannot mount the region's volumes: ${text(request.mountProblem, 'mountProblem')}`,
      )
    if (request.hasPresets !== true && stageOf(this.#region.failureDetection.setting) !== 'dedicated')
      throw new UserError(
        "this machine runs an older version of Borealis, which lacks the region's preset for failure detection: upgrade it",
      )
    if (integer(request.recordFormat ?? FIRST_RECORD_FORMAT, 'recordFormat') < RECORD_FORMAT)
      throw new UserError(
        "this machine runs an older version of Borealis, which cannot read the region's volumes: upgrade it",
      )
    if (request.hasDnsNames !== true && this.#loop.list.machines.some(hasDnsName))
      throw new UserError(
        'this machine runs an older version of Borealis, which needs IP addresses for hosts: upgrade it',
      )
    const settings = differingSettings(record(request.settings, 'settings'))
    if ((request.isEtcdExternal === true) !== usesExternalEtcd(this.#region.home)) settings.push('BOREALIS_ETCD_URLS')
    if (settings.length > 0)
      throw new UserError(`set ${settings.join(' and ')} as on the other hosts: any host may become the active manager`)
    const problem =
      request.backupStore === undefined ? null : storeProblem(request.backupStore, this.#region.control.hash)
    if (problem !== null) throw new UserError(`this host cannot use the backup store: ${problem}`)
  }

  /** Returns the host that has an address, if a new one may replace it. @throws UserError if it may not */
  async #predecessor(address: string, { replaces }: JoinRequest): Promise<MachineRecord | undefined> {
    const taken = this.#loop.list.machines.find((each) => each.address === address && each.stage !== 'joining')
    if (taken === undefined) return undefined
    if (replaces !== true)
      throw new UserError(`${address} belongs to ${taken.name}; if that is lost, use borealis host join --replace`)
    if (!this.#region.machines.isSilent(taken.name))
      throw new UserError(`${address} belongs to ${taken.name}, which has just responded`)
    await this.#checkRemoval(taken)
    return taken
  }

  async #join(request: JoinRequest, client: AbortSignal): Promise<JoinAnswer> {
    this.#checkNewcomer(request)
    const etcdNotes = await checkJoiningEtcd(this.#region.home, request.etcdVersion)
    const address = parseHostAddress(text(request.address, 'address'))
    const port = integer(request.port, 'port', 1, 65_533)
    const lost = await this.#predecessor(address, request)
    const { joined, machines: before } = this.#loop.list
    // An earlier attempt at this address has not got as far as starting the host.
    const others = before.filter((each) => each.address !== address || each.stage !== 'joining')
    const staying = others.filter(({ name }) => name !== lost?.name)
    const older = hasDnsName({ address }) ? staying.find((each) => !this.#loop.acceptsDnsNames(each)) : undefined
    if (older !== undefined)
      throw new UserError(
        `${older.name} does not respond, or its version needs IP addresses for hosts: start or upgrade it`,
      )
    if (staying.length >= HOSTS_MAX) throw new UserError(`a region has at most ${HOSTS_MAX} hosts`)
    const zone = request.zone === null ? (lost?.zone ?? zoneForNewMachine(others)) : oneOf(request.zone, 'zone', ZONES)
    const { home } = this.#region
    let number = joined + 1
    // Records from a backup may not know of all former machines, whose certificates must stay revoked.
    while (readRemovedHosts(home).includes(machineName(number))) number++
    const machine = { name: machineName(number), zone, address, port, isManager: false, stage: 'joining' } as const
    const { authorityCertificate } = readCredentials(home)
    const authority = { certificate: authorityCertificate, key: readFileSync(peerFiles(home).authorityKey, 'utf8') }
    const certificate = issueHostCertificate(authority, machine, text(request.publicKey, 'publicKey'))
    await this.#loop.change([...others, machine], number)
    if (lost !== undefined) await this.#removeRecord(lost, client)
    const { version, machines } = this.#loop.list
    const membership = { version, self: machine.name, machines: machines.map(machineOf) }
    const isInFolders = this.#region.databases !== undefined
    const stage = stageOf(this.#region.failureDetection.setting)
    return {
      membership,
      certificate,
      authorityCertificate,
      isInFolders,
      stage,
      notes: [...this.#whatStays(), ...etcdNotes],
    }
  }

  #whatStays(): string[] {
    const { backups, storageNodes, databases } = this.#region
    const notes: string[] = []
    const store = backups.locationOf(backups.current)
    if (isAbsolute(store))
      notes.push(
        `snapshots in ${store} stay on the host that stored them, unless BOREALIS_BACKUP_STORE is a bucket, or a directory that all hosts mount`,
      )
    if (storageNodes.copies === 1)
      notes.push('the region keeps one copy of its data, which stays on one host: borealis up --detach --copies 6')
    if (databases !== undefined)
      notes.push('databases are in ordinary directories, which stay on their host: only a dump moves them')
    return notes
  }

  async #joined(host: string, client: AbortSignal): Promise<null> {
    const waitsFor = (): string | undefined => {
      const { name, stage, address, port } = this.#find(host)
      if (stage === 'joining')
        return `the active manager does not reach ${name}: allow TCP to port ${port} of ${address}`
      const [problem = 'allow TCP between all hosts at their three ports'] = this.#list().flatMap(
        (each) => each.problems,
      )
      return this.#loop.isSettled ? undefined : `${name} has joined, but the managers are not complete: ${problem}`
    }
    await this.#wait(waitsFor, client, JOIN_MS_MAX)
    return null
  }

  async #membershipProblem(host: string): Promise<string | undefined> {
    const { home, machines } = this.#region
    const record = this.#find(host)
    if (record.stage === 'joining' || !this.#loop.answers(host)) return 'the active manager does not reach this host'
    if (!this.#loop.isSettled) return 'the members of etcd are being changed'
    if (!record.isManager || usesExternalEtcd(home)) return undefined
    return (await hasCaughtUp(home, machineOf(this.#find(machines.self)), machineOf(record)))
      ? undefined
      : 'etcd is catching up'
  }

  // -------------------------------------------------------------- leaving

  /** @returns whether a failover away from the host has begun */
  #failOver({ name, writer }: ClusterRecord, host: string): boolean {
    const { store, control, maintenanceMode } = this.#region
    if (writer === null || store.machineOf(writer) !== host) return false
    const readers = store.instancesOf(name).filter((each) => each.name !== writer && control.isAvailable(each))
    const elsewhere = readers.filter((each) => machineOfInstance(each) !== host)
    const target = elsewhere.find((each) => !maintenanceMode.covers(machineOfInstance(each))) ?? elsewhere[0]
    if (target === undefined) return false
    try {
      control.failoverCluster(name, elsewhere.length === readers.length ? null : target.name)
      return true
    } catch (error) {
      // The cluster is busy with another change.
      if (error instanceof ControlPlaneError) return false
      throw error
    }
  }

  async #handOver(host: string, say: Say, client: AbortSignal): Promise<null> {
    if (this.#region.maintenanceMode.covers(host))
      say(`${host} is in maintenance mode, so its writers do not fail over`)
    else await this.#failOverAll(host, say, client)
    if (this.#region.hasBackups) await this.#flushBackups(say)
    await drainStoppingHost(this.#region, host)
    return null
  }

  /** The region may lose its quorum with a stopping host. Clients commit until then, so the backups are complete only up to now. */
  async #flushBackups(say: Say): Promise<void> {
    const now = new Date().toISOString()
    const warnings = await this.#region.control.archives.flush(FLUSH_MS_MAX)
    for (const warning of warnings) say(warning)
    const backups = warnings.length === 0 ? 'continuous backups' : 'all other continuous backups'
    say(`${backups} are complete up to ${now}; later commits are uploaded only while a majority of the hosts runs`)
  }

  async #failOverAll(host: string, say: Say, client: AbortSignal): Promise<void> {
    const { store, control } = this.#region
    const names = store.clusters().flatMap((each) => (this.#failOver(each, host) ? [each.name] : []))
    const isWaiting = (name: string): boolean => {
      const writer = store.instance(store.cluster(name)?.writer ?? '')
      return writer !== undefined && !control.isAvailable(writer)
    }
    const waitsFor = () => (names.some(isWaiting) ? `failing over: ${names.join(', ')}` : undefined)
    await this.#wait(waitsFor, client, Number.POSITIVE_INFINITY, say)
  }

  /** @throws UserError unless another host can take everything */
  #requireSuccessor({ name }: MachineRecord): void {
    const isUsable = (each: MachineRecord) =>
      each.name !== name && each.stage === 'active' && this.#loop.answers(each.name)
    if (!this.#loop.list.machines.some(isUsable)) throw new UserError(`no other host can take the work of ${name}`)
    if (this.#region.databases !== undefined && name === FIRST_MACHINE)
      throw new UserError(`the databases of ${name} are in ordinary directories, which cannot be moved`)
  }

  #remainsOn(name: string): string | undefined {
    const { instances, storageNodes } = this.#contentOf(name)
    const parts = [
      ...(instances.length > 0 ? [`instances: ${instances.length}`] : []),
      ...(storageNodes.length > 0 ? [`storage nodes: ${storageNodes.length}`] : []),
      ...(this.#find(name).isManager ? ['a manager'] : []),
      ...(this.#region.links.etcd.statuses().some(({ host }) => host === name) ? ['a cross-region etcd member'] : []),
    ]
    return parts.length > 0 ? `${name} still has ${parts.join(', ')}` : undefined
  }

  async #drain(host: string, say: Say, client: AbortSignal): Promise<string> {
    const machine = this.#find(host)
    const { name, stage } = machine
    if (stage === 'joining' || this.#region.machines.isSilent(name))
      throw new UserError(`${name} does not respond; if it is lost for good, use borealis host remove ${name}`)
    if (stage === 'active') {
      this.#requireSuccessor(machine)
      await this.#loop.update(name, { stage: 'draining' })
    }
    const waitsFor = (): string | undefined => {
      if (this.#find(name).stage !== 'draining') throw new UserError(`the draining of ${name} was cancelled`)
      return this.#remainsOn(name)
    }
    await this.#wait(waitsFor, client, Number.POSITIVE_INFINITY, say)
    return name
  }

  async #cancelDraining(host: string): Promise<string> {
    const { name, stage } = this.#find(host)
    if (stage !== 'draining') throw new UserError(`${name} is not being drained`)
    await this.#loop.update(name, { stage: 'active' })
    return name
  }

  async #checkRemoval(machine: MachineRecord): Promise<void> {
    const { name, stage } = machine
    if (stage === 'joining') return
    if (!this.#region.machines.isSilent(name)) {
      if (stage === 'active' || this.#remainsOn(name) !== undefined)
        throw new UserError(`${name} is in use: borealis host drain ${name} moves everything to other hosts`)
      return
    }
    this.#requireSuccessor(machine)
    const storage = (await this.#region.storageNodes.byMachine()).find((each) => each.machine === name)
    if (storage !== undefined && storage.copies > 0 && storage.loss === 'loses-data')
      throw new UserError(`some data may exist only on ${name}: start that host, or the others that do not respond`)
  }

  /** Repeating it for a name that was removed only waits for the revocation. */
  async #remove(host: string, say: Say, client: AbortSignal): Promise<string> {
    const machine = removedMachines(this.#loop.list).includes(host) ? undefined : this.#find(host)
    const name = machine?.name ?? host
    if (machine !== undefined) await this.#removeRecord(machine, client)
    await this.#untilRevoked(name, say, client)
    return name
  }

  /** Waits until all hosts that respond refuse a removed one, and names those that do not. */
  async #untilRevoked(removed: string, say: Say, client: AbortSignal): Promise<void> {
    const hostsThatAre = (state: Revocation): string[] =>
      this.#loop.list.machines.flatMap((each) =>
        each.stage !== 'joining' && this.#loop.revocation(each, removed) === state ? [each.name] : [],
      )
    const waitsFor = (): string | undefined => {
      const [name] = hostsThatAre('pending')
      if (name === undefined) return undefined
      const [problem = 'it has not confirmed the removal'] = this.#loop.describe(name).problems
      return `${removed} is removed, but ${name} may still accept its certificate (${problem}): retry the command`
    }
    await this.#wait(waitsFor, client, REMOVE_MS_MAX)
    for (const name of hostsThatAre('silent'))
      say(`warning: ${name} does not respond; it refuses ${removed} once it is in contact with the other hosts again`)
    for (const name of hostsThatAre('unsupported'))
      say(`warning: etcd on ${name} accepts the certificate of ${removed} until Borealis is upgraded there`)
    if (usesExternalEtcd(this.#region.home))
      say(`warning: the etcd of BOREALIS_ETCD_URLS still accepts the client certificate of ${removed}: revoke it there`)
  }

  async #removeRecord(machine: MachineRecord, client: AbortSignal): Promise<void> {
    const { name } = machine
    await this.#checkRemoval(machine)
    if (machine.isManager) {
      await this.#loop.update(name, { stage: 'draining' })
      const waitsFor = (): string | undefined =>
        this.#find(name).isManager
          ? `${name} is still a member of etcd: ${this.#loop.describe(name).problems}`
          : undefined
      await this.#wait(waitsFor, client, REMOVE_MS_MAX)
    }
    await this.#loop.change(this.#loop.list.machines.filter((each) => each.name !== name))
  }
}
