/** One member of a cross-region etcd on this host: its process, the checks of its disk, and its sockets to the other members. */
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { Listener } from '../../ipc/listener.ts'
import { splice } from '../../ipc/splice.ts'
import { SupervisedProcess } from '../../ipc/supervised-process.ts'
import { syncDirectory, writeDurably } from '../../system/files/secret-file.ts'
import { messageOf } from '../../system/user-error.ts'
import { etcdCommand, installEtcd } from '../etcd/etcd-program.ts'
import { upgradeProblem } from '../etcd/etcd-versions.ts'
import { type Home, logFile } from '../home/home.ts'
import { type DiskMarks, laterMark, type MemberOrder, type MemberReport } from '../interface/cross-region-operations.ts'
import { memberFolder, memberName, POSITIONS, socketName } from '../peers/cross-region-folder.ts'
import {
  endMemberProcess,
  findMemberProcess,
  hasMemberData,
  memberFiles,
  setBlankDataAside,
} from '../peers/etcd-member-folder.ts'
import type { ProcessList } from '../processes/process-list.ts'
import { SocketSet } from '../relay/socket-set.ts'
import { DialLimit } from './dial-limit.ts'
import { memberArguments } from './member-options.ts'
import { connectThroughRouter } from './router-connection.ts'

/** Names of instances, whose logs are in the same directory, have no underscores. */
const LOG_NAME = 'etcd_cross-region'
/** A copy of the disk that is older than about this is recognized. Each step costs a flush in all three regions. */
const MARK_EVERY_MS = 10_000
/** A member that fails so often in a row is broken. The pauses between these restarts add up to 11 s. */
const FAILURES_MAX = 9
/** A process that has run for this time ends a series of failures. */
const STABLE_MS = 20_000
/** Enough for a leader to hand over. A kill loses nothing. */
const STOP_MS_MAX = 1000

export class MemberProcess {
  readonly #home: Home
  readonly #list: ProcessList
  readonly #files: ReturnType<typeof memberFiles>
  readonly #marksFile: string
  readonly #connections = new SocketSet()
  /** The limits by position. */
  readonly #limits = new Map<number, DialLimit>()
  #listeners: Listener<string>[] = []
  #process: SupervisedProcess | undefined
  #order: MemberOrder
  #manager: string | null = null
  #marks: DiskMarks = []
  #markedAtMs = Number.NEGATIVE_INFINITY
  #startedAtMs = 0
  #failures: { readonly count: number; readonly reason: string } | undefined

  constructor(home: Home, list: ProcessList, order: MemberOrder) {
    this.#home = home
    this.#list = list
    this.#order = order
    this.#files = memberFiles({ folder: memberFolder(home, order.token) })
    this.#marksFile = join(this.#files.folder, 'marks.json')
  }

  /** Wait for each call before the next one. */
  async follow(order: MemberOrder, manager: string | null): Promise<MemberReport> {
    if (manager !== this.#manager) this.#connections.reset()
    this.#order = order
    this.#manager = manager
    if (this.#process === undefined) this.#marks = readMarks(this.#marksFile)
    const damage = this.#damage()
    if (damage !== undefined) {
      await this.stop()
      return this.#report(damage, true)
    }
    try {
      if (order.marks === null) return this.#report('it waits for a response of another region', false)
      this.#process ??= this.#start()
      this.#storeMarks(order.marks)
    } catch (error) {
      return this.#report(messageOf(error), false)
    }
    if (this.#process.pid !== undefined && performance.now() - this.#startedAtMs > STABLE_MS) this.#failures = undefined
    const { count = 0, reason = null } = this.#failures ?? {}
    return this.#report(reason, count >= FAILURES_MAX)
  }

  #report(problem: string | null, isBroken: boolean): MemberReport {
    return { token: this.#order.token, marks: this.#marks, problem, isBroken }
  }

  /** A member that has forgotten votes or acknowledged entries must not take part under the same id. */
  #damage(): string | undefined {
    const { token, position, initial, marks } = this.#order
    if (initial === null && !hasMemberData(this.#files)) return 'its data is missing'
    const seen = marks?.[position]
    const isOutdated = seen?.token === token && seen.count > (this.#marks[position]?.count ?? 0)
    return isOutdated ? 'its data was restored from an older copy' : undefined
  }

  #storeMarks(told: DiskMarks): void {
    const { token, position } = this.#order
    const isDue = performance.now() - this.#markedAtMs >= MARK_EVERY_MS
    const own = { token, count: (this.#marks[position]?.count ?? 0) + Number(isDue) }
    const marks = POSITIONS.map((each) => (each === position ? own : laterMark(this.#marks[each], told[each])))
    if (isDeepStrictEqual(marks, this.#marks)) return
    writeDurably(this.#marksFile, JSON.stringify(marks), 0o600)
    this.#marks = marks
    if (isDue) this.#markedAtMs = performance.now()
  }

  #start(): SupervisedProcess {
    const { folder } = this.#files
    if (mkdirSync(folder, { recursive: true, mode: 0o700 }) !== undefined)
      for (const parent of [dirname(folder), this.#home.region]) syncDirectory(parent)
    this.#listeners = POSITIONS.filter((each) => each !== this.#order.position).map(
      (to) => new Listener(join(folder, socketName(memberName(to))), (local) => this.#passOn(local, to)),
    )
    const name = `cross-region ${this.#order.etcd}`
    const log = logFile(this.#home, LOG_NAME)
    let command: [string, ...string[]] = ['false']
    const supervised = new SupervisedProcess({
      findRunning: async () => {
        const running = findMemberProcess(this.#files)
        if (running === undefined) command = await this.#prepare()
        return running
      },
      command: () => command,
      log,
      onStart: (pid) => {
        this.#startedAtMs = performance.now()
        this.#list.add('etcd', name, pid, [])
      },
      onEnd: () => this.#list.remove('etcd', name),
      onFailure: (reason) => {
        this.#failures = { count: (this.#failures?.count ?? 0) + 1, reason: `${reason} (see ${log})` }
      },
    })
    supervised.start()
    return supervised
  }

  /** @returns the command @throws Error if the member must not start */
  async #prepare(): Promise<[string, ...string[]]> {
    const { folder, version } = this.#files
    const program = await installEtcd(this.#home.root)
    const last = existsSync(version) ? readFileSync(version, 'utf8') : undefined
    // The disk may have changed since the last process.
    this.#marks = readMarks(this.#marksFile)
    const problem = this.#damage() ?? (last && upgradeProblem(last, program.version))
    if (problem) throw new Error(problem)
    setBlankDataAside(this.#files)
    if (last !== program.version) writeDurably(version, program.version, 0o600)
    return etcdCommand(program, folder, memberArguments(this.#order, program.version))
  }

  #passOn(local: Socket, to: number): void {
    const { etcd, token: from } = this.#order
    this.#connections.add(local.on('error', () => local.destroy()))
    const connect = () => connectThroughRouter(this.#home, this.#manager, { etcd, to, from })
    const limit = this.#limits.getOrInsertComputed(to, () => new DialLimit())
    limit.dial(connect).then(
      (remote) => splice(local, remote),
      () => local.destroy(),
    )
  }

  /** Keeps the data. */
  async stop(): Promise<void> {
    await this.#process?.stop(STOP_MS_MAX)
    this.#process = undefined
    await endMemberProcess(this.#files)
    for (const listener of this.#listeners.splice(0)) listener.close()
    this.#connections.reset()
  }
}

/** A file that is missing or damaged counts as the oldest one. */
function readMarks(path: string): DiskMarks {
  try {
    const stored = JSON.parse(readFileSync(path, 'utf8')) as DiskMarks
    return POSITIONS.map((each) => stored[each] ?? null)
  } catch {
    return POSITIONS.map(() => null)
  }
}
