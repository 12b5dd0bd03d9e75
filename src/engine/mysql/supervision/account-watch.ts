/** Restores roles of the service that users of a writer have dropped or changed, which MySQL cannot refuse. */
import { repeat } from '../../supervision/repeat.ts'
import type { RepairOptions } from '../accounts/account-repair.ts'
import type { Membership } from '../accounts/account-state.ts'
import { isNotAccepting, KeptSession, type Query, withSession } from '../sql/session.ts'

/** Members of a dropped role are without it for this long. A check after commits takes a few milliseconds. */
const CHECK_MS = 2000
/** A repair waits for the write quorum, and for transactions that have read the tables of accounts. */
const ANSWER_MS_MAX = 30_000

type OnError = RepairOptions['onError']

/** @returns the members of the service's roles, which the next call gets as `earlier` */
export type RestoreAccounts = (query: Query, options: Omit<RepairOptions, 'master'>) => Promise<readonly Membership[]>

export class AccountWatch {
  readonly #session: KeptSession
  readonly #end = new AbortController()

  constructor(runFolder: string, onError: OnError, restore: RestoreAccounts) {
    this.#session = new KeptSession(runFolder)
    void this.#watch(runFolder, restore, onError)
  }

  stop(): void {
    this.#end.abort()
    this.#session.close()
  }

  async #watch(runFolder: string, restore: RestoreAccounts, onError: OnError): Promise<void> {
    const { signal } = this.#end
    let memberships: readonly Membership[] = []
    let checked: string | null | undefined
    let reported = ''
    const report: OnError = (what, error) => {
      // An error that lasts is reported once.
      if (!signal.aborted && !isNotAccepting(error) && String(error) !== reported) onError(what, error)
      reported = String(error)
    }
    const check = async (): Promise<void> => {
      const [{ position } = {}] = await this.#session.query('SELECT @@GLOBAL.gtid_executed AS position', ANSWER_MS_MAX)
      if (position !== checked)
        memberships = await withSession(runFolder, ANSWER_MS_MAX, (query) =>
          restore(query, { earlier: memberships, onError: report }),
        )
      checked = position
    }
    await repeat(signal, CHECK_MS, check, (error) => report("checking the service's accounts", error))
  }
}
