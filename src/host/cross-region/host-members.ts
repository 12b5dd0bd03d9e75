/** The members of cross-region etcd that the active manager has placed on this host. */
import { rm } from 'node:fs/promises'
import { SerialQueue } from '../../system/time/serial-queue.ts'
import { UserError } from '../../system/user-error.ts'
import type { Home } from '../home/home.ts'
import type { MemberOrders, MemberReport } from '../interface/cross-region-operations.ts'
import { memberFolder, storedMembers } from '../peers/cross-region-folder.ts'
import { endMemberProcess } from '../peers/etcd-member-folder.ts'
import type { ProcessList } from '../processes/process-list.ts'
import { MemberProcess } from './member-process.ts'
import { installCrossRegionEtcd } from './member-program.ts'

export class HostMembers {
  readonly #home: Home
  readonly #list: ProcessList
  /** The members by token. */
  readonly #members = new Map<string, MemberProcess>()
  readonly #changes = new SerialQueue()
  readonly #installations = new SerialQueue()
  #isStopped = false

  constructor(home: Home, list: ProcessList) {
    this.#home = home
    this.#list = list
  }

  /** @see CrossRegionOperations.installCrossRegionEtcd */
  install(versions: readonly string[]): Promise<string> {
    return this.#installations.run(() => installCrossRegionEtcd(this.#home, versions))
  }

  /** @see CrossRegionOperations.setCrossRegionMembers */
  set({ manager, members }: MemberOrders): Promise<MemberReport[]> {
    return this.#changes.run(async () => {
      if (this.#isStopped) throw new UserError('the host is stopping')
      for (const token of new Set([...this.#members.keys(), ...storedMembers(this.#home)]))
        if (!members.some((each) => each.token === token)) await this.#delete(token)
      const reports = members.map((order) =>
        this.#members
          .getOrInsertComputed(order.token, () => new MemberProcess(this.#home, this.#list, order))
          .follow(order, manager),
      )
      return Promise.all(reports)
    })
  }

  async #delete(token: string): Promise<void> {
    const folder = memberFolder(this.#home, token)
    await (this.#members.get(token)?.stop() ?? endMemberProcess({ folder }))
    this.#members.delete(token)
    await rm(folder, { recursive: true, force: true })
  }

  /** Keeps the data. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#changes.run(() => Promise.all(this.#members.values().map((member) => member.stop())))
  }
}
