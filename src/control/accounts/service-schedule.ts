/** Runs the scheduled work of all AWS services for all accounts. An error or a slow run delays no other service. */
import { forEachInSlices } from '../../system/time/time-slices.ts'
import { messageOf } from '../../system/user-error.ts'
import type { ScheduledWork } from '../interface/service-definition.ts'
import type { RegionAccounts } from './region-accounts.ts'

export class ServiceSchedule {
  readonly #accounts: RegionAccounts
  readonly #say: (line: string) => void
  readonly #startedMs = Date.now()
  readonly #timers = new Map<ScheduledWork, NodeJS.Timeout>()
  readonly #runs = new Map<ScheduledWork, Promise<void>>()
  #isStopped = false

  constructor(accounts: RegionAccounts, say: (line: string) => void) {
    this.#accounts = accounts
    this.#say = say
  }

  start(): void {
    for (const { name, schedule = [] } of this.#accounts.definitions)
      for (const work of schedule) this.#plan(name, work)
  }

  #plan(service: string, work: ScheduledWork): void {
    if (this.#isStopped) return
    const { everyMs, delayMs = 0 } = work
    const run = async (): Promise<void> => {
      await this.#run(service, work).catch((error: unknown) => this.#say(`${service}: ${messageOf(error)}`))
      this.#plan(service, work)
    }
    const waitMs = everyMs - (Date.now() % everyMs) + delayMs
    this.#timers.set(work, setTimeout(() => this.#runs.set(work, run()), waitMs).unref())
  }

  async #run(service: string, work: ScheduledWork): Promise<void> {
    const isStopping = (): boolean => this.#isStopped
    await forEachInSlices([...this.#accounts.all()], async (account) => {
      const { account: id } = account.plane
      // It may have been deleted during the work for the accounts before it.
      if (isStopping() || !this.#accounts.has(id)) return
      try {
        await work.run(account, { nowMs: Date.now(), startedMs: this.#startedMs, isStopping })
      } catch (error) {
        if (!isStopping()) this.#say(`${service}: scheduled work for account ${id} failed: ${messageOf(error)}`)
      }
    })
  }

  /** No work begins any more. Resolves when the work that has begun has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const timer of this.#timers.values()) clearTimeout(timer)
    await Promise.all(this.#runs.values())
  }
}
