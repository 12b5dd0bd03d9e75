/**
 * The member of etcd on a manager. Without data it waits until it may found a cluster or has been added to one
 * (`etcd-members.ts`): a member that started anew because its folder is empty would offer an empty registry.
 */
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { type ProcessState, SupervisedProcess } from '../../ipc/supervised-process.ts'
import type { EtcdMember } from '../../system/etcd/etcd-client.ts'
import { writeDurably } from '../../system/files/secret-file.ts'
import { titleOf } from '../../system/process/processes.ts'
import { SerialQueue } from '../../system/time/serial-queue.ts'
import { messageOf } from '../../system/user-error.ts'
import { placeOfCells } from '../../volume/registry/sqlite-pointer.ts'
import { type Home, logFile } from '../home/home.ts'
import {
  endMemberProcess,
  findMemberProcess,
  hasMemberData,
  MEMBER_STOP_MS_MAX,
  memberFiles,
  setBlankDataAside,
} from '../peers/etcd-member-folder.ts'
import { etcdClientPort, etcdClientUrl, etcdPeerPort, etcdPeerUrl, type Machine } from '../peers/machine.ts'
import type { Membership } from '../peers/membership.ts'
import { usesExternalEtcd, withEtcd } from '../peers/open-etcd.ts'
import type { ProcessList } from '../processes/process-list.ts'
import { currentMembers, memberOf } from './etcd-members.ts'
import { etcdArguments, type InitialCluster } from './etcd-options.ts'
import { type EtcdProgram, etcdCommand, installEtcd } from './etcd-program.ts'
import { hasCurrentTrust } from './etcd-trust.ts'
import { fitToCluster } from './etcd-upgrade.ts'
import { upgradeProblem } from './etcd-versions.ts'

export interface EtcdProcessOptions {
  readonly home: Home
  readonly list: ProcessList
  readonly say: (line: string) => void
}

const ASK_PAUSE_MS = 250
const ASK = { timeoutMs: 2000 }
/** A member that shuts down serves no client, but may wait for its connections. A restart must fit into the manager's lease. */
const RESTART_STOP_MS_MAX = 200

/** One machine's member, from its first start until it is stopped. */
class Member {
  readonly #home: Home
  readonly machine: Machine
  readonly #say: (line: string) => void
  readonly #files: ReturnType<typeof memberFiles>
  readonly #stopped = Promise.withResolvers<void>()
  readonly process: SupervisedProcess
  /** The command line of the latest process, also of an adopted one; undefined before the first. */
  commandLine: string | undefined
  #command: readonly [string, ...string[]] = ['false']
  #hasFailed = false

  constructor(machine: Machine, { home, list, say }: EtcdProcessOptions) {
    this.#home = home
    this.machine = machine
    this.#say = say
    this.#files = memberFiles(home)
    const log = logFile(home, 'etcd')
    this.process = new SupervisedProcess({
      findRunning: async () => {
        const running = findMemberProcess(home)
        if (running === undefined) await Promise.race([this.#prepare(), this.#stopped.promise])
        else this.commandLine = titleOf(running.pid)
        return running
      },
      command: () => this.#command,
      log,
      onStart: (pid) => {
        list.add('etcd', 'etcd', pid, [etcdClientPort(machine), etcdPeerPort(machine)])
        void this.#askUntilReady(pid)
      },
      onEnd: () => list.remove('etcd', 'etcd'),
      onFailure: (reason) => {
        this.#hasFailed = true
        say(`etcd: ${reason}; it is being restarted (see ${log})`)
      },
    })
  }

  async #prepare(): Promise<void> {
    const installed = await installEtcd(this.#home.root)
    if (this.#hasFailed) await this.#discardReplacedData()
    for (; this.process.state === 'starting'; await pause(ASK_PAUSE_MS)) {
      const initial = await this.#initialCluster()
      if (initial === undefined) continue
      const program = await this.#checkRelease(installed, initial)
      setBlankDataAside(this.#home)
      const args = etcdArguments(this.#home, this.machine, initial)
      this.#command = etcdCommand(program, this.#files.folder, args)
      this.commandLine = this.#command.join(' ')
      return
    }
  }

  /** @returns the program to start @throws Error if it would damage the data, as after an upgrade of the host's packages */
  async #checkRelease(program: EtcdProgram, { state }: InitialCluster): Promise<EtcdProgram> {
    if (!hasMemberData(this.#home)) return state === 'new' ? program : fitToCluster(this.#home, program)
    const last = this.#lastVersion()
    const problem = last && upgradeProblem(last, program.version)
    if (problem) throw new Error(`${program.path} cannot be used: ${problem}`)
    return program
  }

  #lastVersion(): string | undefined {
    return existsSync(this.#files.version) ? readFileSync(this.#files.version, 'utf8') : undefined
  }

  #recordVersion(version: string): void {
    try {
      if (version !== this.#lastVersion()) writeDurably(this.#files.version, version, 0o600)
    } catch (error) {
      this.#say(`etcd: its version cannot be recorded: ${messageOf(error)}`)
    }
  }

  /** @returns undefined while the member may not start */
  async #initialCluster(): Promise<InitialCluster | undefined> {
    const own = { name: this.machine.name, peerUrl: etcdPeerUrl(this.machine) }
    if (hasMemberData(this.#home)) return { state: 'existing', members: [own] }
    if (existsSync(this.#files.founding))
      return { state: 'new', members: [own], token: readFileSync(this.#files.founding, 'utf8') }
    const members = await this.#askMembers()
    const member = memberOf(members, this.machine)
    if (member === undefined || this.process.state !== 'starting') return undefined
    // It has forgotten its votes and what it has acknowledged, so it must not take part under the same id.
    if (member.name !== '')
      throw new Error(`the data of this member is no longer in ${this.#files.data}: remove the host, and join again`)
    mkdirSync(this.#files.folder, { recursive: true, mode: 0o700 })
    writeDurably(this.#files.id, member.id, 0o600)
    const others = members
      .filter((each) => each !== member)
      .map(({ name, peerUrls }) => ({ name, peerUrl: peerUrls[0] ?? '' }))
    return { state: 'existing', members: [...others, own] }
  }

  /** The data of a member that was removed is of no use to the learner that was added in its place. */
  async #discardReplacedData(): Promise<void> {
    const member = memberOf(await this.#askMembers(), this.machine)
    const id = existsSync(this.#files.id) ? readFileSync(this.#files.id, 'utf8') : undefined
    if (this.process.state !== 'starting' || !member?.isLearner || member.id === id) return
    this.#say('etcd: this member was added again, and starts without its earlier data')
    rmSync(this.#files.data, { recursive: true, force: true })
  }

  /** @returns none without a quorum */
  #askMembers(): Promise<readonly EtcdMember[]> {
    return withEtcd(this.#home, (etcd) => currentMembers(etcd, ASK)).catch(() => [])
  }

  async #askUntilReady(pid: number): Promise<void> {
    const ask = () => withEtcd(this.#home, (etcd) => etcd.status(etcdClientUrl(this.machine), ASK))
    for (; this.process.state === 'starting' && this.process.pid === pid; await pause(ASK_PAUSE_MS)) {
      const status = await ask().catch(() => undefined)
      if (status === undefined) continue
      this.#recordVersion(status.version)
      rmSync(this.#files.founding, { force: true })
      this.process.ready()
    }
  }

  /** @param msMax the time after which it is killed */
  async stop(msMax = MEMBER_STOP_MS_MAX): Promise<void> {
    const stopping = this.process.stop(msMax)
    this.#stopped.resolve()
    await stopping
  }
}

export class EtcdProcess {
  readonly #options: EtcdProcessOptions
  #member: Member | undefined
  readonly #changes = new SerialQueue()

  constructor(options: EtcdProcessOptions) {
    this.#options = options
  }

  /**
   * Starts or adopts the member if this machine is a manager, without waiting for it. Otherwise stops it and deletes its
   * data: call `removeEtcdMember`, or `moveRegistryToFile` on the last machine, before.
   */
  update(membership: Membership | undefined): Promise<void> {
    const machine = membership?.machines.find(({ name, isManager }) => name === membership.self && isManager)
    return this.#changes.run(async () => {
      if (machine === undefined) return this.#remove(membership)
      if (this.#member !== undefined || usesExternalEtcd(this.#options.home)) return
      this.#member = new Member(machine, this.#options)
      this.#member.process.start()
    })
  }

  /**
   * Restarts the member if it still accepts a removed host, which also closes that host's connections. It does not wait for the new
   * process. Restart one member at a time.
   * @returns whether it was restarted
   */
  renewTrust(): Promise<boolean> {
    return this.#changes.run(async () => {
      const earlier = this.#member
      if (earlier?.commandLine === undefined || hasCurrentTrust(this.#options.home, earlier.commandLine)) return false
      this.#options.say('etcd is restarted, so that it refuses removed hosts')
      await earlier.stop(RESTART_STOP_MS_MAX)
      this.#member = new Member(earlier.machine, this.#options)
      this.#member.process.start()
      return true
    })
  }

  /** Keeps the data. */
  stop(): Promise<void> {
    return this.#changes.run(() => this.#stop())
  }

  status(): { readonly state: ProcessState; readonly pid: number | null } {
    return { state: this.#member?.process.state ?? 'stopped', pid: this.#member?.process.pid ?? null }
  }

  async #stop(): Promise<void> {
    await this.#member?.stop()
    this.#member = undefined
    await endMemberProcess(this.#options.home)
  }

  async #remove(membership: Membership | undefined): Promise<void> {
    const { home, say } = this.#options
    const { folder, data } = memberFiles(home)
    await this.#stop()
    const isLast = !membership?.machines.some(({ isManager }) => isManager)
    if (isLast && existsSync(data) && placeOfCells(home.registry) !== 'here')
      say(`etcd is stopped, but ${folder} is kept: it may have the only copy of the registry`)
    else rmSync(folder, { recursive: true, force: true })
  }
}
