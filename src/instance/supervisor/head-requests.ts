/** Reads the files at the head of the volume through the file server (`../file-server/head-view.ts`). */

import type { FilePart, HeadFiles } from '../../engine/interface/head-files.ts'
import { PendingCalls } from '../../ipc/rpc.ts'
import type { HeadAnswer, HeadCall, HeadRequest, HeadResults } from '../messages/head-messages.ts'

/** Longer than the file server waits for a change. */
const ANSWER_MS_MAX = 5000

export class HeadRequests implements HeadFiles {
  readonly #send: (request: HeadRequest) => void
  readonly #pending = new PendingCalls<HeadAnswer>()
  #lastId = 0
  #lsn: number | null = null

  constructor(send: (request: HeadRequest) => void) {
    this.#send = send
  }

  receive(answer: HeadAnswer): void {
    this.#pending.resolve(answer.id, answer)
  }

  /** Asks a new file server what the previous one has not answered. */
  repeat(): void {
    this.#pending.resend()
  }

  async #call<Call extends HeadCall>(call: Call): Promise<HeadResults[Call['do']]> {
    const id = ++this.#lastId
    const late = setTimeout(
      () => this.receive({ id, problem: 'the file server does not respond' }),
      ANSWER_MS_MAX,
    ).unref()
    const request = { id, after: this.#lsn, call }
    const answer = await this.#pending.call(id, () => this.#send(request))
    clearTimeout(late)
    if ('problem' in answer) throw new Error(`the volume cannot be read: ${answer.problem}`)
    this.#lsn = Math.max(this.#lsn ?? 0, answer.lsn)
    return answer.result as HeadResults[Call['do']]
  }

  async advance(): Promise<number> {
    await this.#call({ do: 'advance' })
    return this.#lsn ?? 0
  }

  names(): Promise<readonly string[]> {
    return this.#call({ do: 'names' })
  }

  async read(name: string, offset: number, bytes: number): Promise<FilePart | undefined> {
    const part = await this.#call({ do: 'read', name, offset, bytes })
    return part === null ? undefined : { fileBytes: part.fileBytes, content: Buffer.from(part.content, 'base64') }
  }
}
