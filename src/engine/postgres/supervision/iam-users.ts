/** Watches which users log in with tokens of IAM (`parameters/iam-logins.ts`). */

import { readSql } from '../../../system/sql-file.ts'
import { repeat } from '../../supervision/repeat.ts'
import { PersistentSession, type SessionAddress } from '../sql/session.ts'

const MEMBERS = readSql(import.meta.dirname, 'iam-users.sql')

/** A new member can log in with a token after this time. */
const POLL_MS = 1000
const ANSWER_MS_MAX = 2000

export class IamUserWatch {
  readonly #session: PersistentSession
  readonly #end = new AbortController()

  constructor(place: SessionAddress, onChange: (users: readonly string[]) => void) {
    this.#session = new PersistentSession(place)
    let known: string | undefined
    void repeat(this.#end.signal, POLL_MS, async () => {
      const users = (await this.#session.query(MEMBERS, ANSWER_MS_MAX)).map(({ name }) => String(name))
      if (known !== JSON.stringify(users)) onChange(users)
      known = JSON.stringify(users)
    })
  }

  stop(): void {
    this.#end.abort()
    this.#session.close()
  }
}
