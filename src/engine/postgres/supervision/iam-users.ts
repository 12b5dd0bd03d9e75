/** Watches which users log in with tokens of IAM (`parameters/iam-logins.ts`). */
import { readSql } from '../../../system/sql-file.ts'
import { PersistentSession, type SessionAddress } from '../sql/session.ts'

const MEMBERS = readSql(import.meta.dirname, 'iam-users.sql')

/** A new member can log in with a token after this time. */
const POLL_MS = 1000
const ANSWER_MS_MAX = 2000

export class IamUserWatch {
  readonly #session: PersistentSession
  readonly #onChange: (users: readonly string[]) => void
  readonly #timer: NodeJS.Timeout
  #users: string | undefined
  #isAsking = false

  constructor(place: SessionAddress, onChange: (users: readonly string[]) => void) {
    this.#session = new PersistentSession(place)
    this.#onChange = onChange
    this.#timer = setInterval(() => void this.#ask(), POLL_MS)
    void this.#ask()
  }

  async #ask(): Promise<void> {
    if (this.#isAsking) return
    this.#isAsking = true
    try {
      const rows = await this.#session.query(MEMBERS, ANSWER_MS_MAX)
      const users = rows.map(({ name }) => String(name))
      if (this.#users !== JSON.stringify(users)) this.#onChange(users)
      this.#users = JSON.stringify(users)
    } catch {
      // The engine is ending, or has too many connections: the next attempt is soon.
    } finally {
      this.#isAsking = false
    }
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#session.close()
  }
}
