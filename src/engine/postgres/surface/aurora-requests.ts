/** The mailbox for requests of SQL functions to the instance's supervisor (`fault-functions.sql`, `region-call.sql`), in JSON. */

import { below, type ConfinedPath, removeEntry } from '../../../system/files/confined-files.ts'
import { makeOwnedFolder } from '../../../system/files/owned-files.ts'
import type { Account } from '../../../system/process/account.ts'
import { invalidField, parseJson } from '../../../system/text/json-fields.ts'
import { parseSqlRequest } from '../../interface/engine-messages.ts'
import { type SqlAnswer, type SqlRequest, TRANSFER_FOLDER } from '../../interface/sql-request.ts'
import { Mailbox, removeLater } from '../sql/mailbox.ts'

/** Functions empty their files when they have used the data. This removes them, and those of cancelled calls. */
const TRANSFER_KEPT_MS = 600_000

export class RequestMailbox {
  readonly #mailbox: Mailbox
  readonly #transfers: ConfinedPath

  private constructor(mailbox: Mailbox, transfers: ConfinedPath) {
    this.#mailbox = mailbox
    this.#transfers = transfers
  }

  /**
   * @param runFolder the folder of the configuration file
   * @param onRequest called once for each valid request; the session gets the error that it throws
   */
  static async open(
    runFolder: string,
    account: Account | undefined,
    onRequest: (request: SqlRequest) => void,
    onError: (what: string, error: unknown) => void,
  ): Promise<RequestMailbox> {
    const transfers = below(runFolder, TRANSFER_FOLDER)
    await removeEntry(transfers)
    await makeOwnedFolder(transfers, account)
    const mailbox = await Mailbox.open({
      folder: below(runFolder, 'requests'),
      account,
      onRequest: (id, line) => {
        const request = parseSqlRequest(parseJson(line, 'the request'))
        if (request.id !== id) invalidField('request.id', 'the name of its file')
        if (request.untilMs > Date.now()) onRequest(request)
      },
      refusal: (problem) => JSON.stringify({ problem } satisfies SqlAnswer),
      onError: (error) => onError('reading a request of an SQL function', error),
    })
    return new RequestMailbox(mailbox, transfers)
  }

  async answer(id: string, answer: SqlAnswer): Promise<void> {
    await this.#mailbox.answer(id, JSON.stringify(answer))
    for (const name of [id, `${id}.working`]) removeLater(below(this.#transfers, name), TRANSFER_KEPT_MS)
  }

  close(): void {
    this.#mailbox.close()
  }
}
