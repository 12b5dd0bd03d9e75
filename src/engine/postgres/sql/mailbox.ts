/**
 * A folder next to the configuration file through which SQL sends requests to the instance's supervisor. A request is a file
 * `ID.request` with one line, which is complete when it ends with a line break. The answer is a file `ID.answer`, which is created
 * atomically. Unlike NOTIFY, this also works on readers.
 */
import { type FSWatcher, watch } from 'node:fs'
import {
  below,
  type ConfinedPath,
  listNames,
  readText,
  removeEntry,
  withFolder,
} from '../../../system/files/confined-files.ts'
import { makeOwnedFolder, replaceOwned } from '../../../system/files/owned-files.ts'
import type { Account } from '../../../system/process/account.ts'
import { messageOf } from '../../../system/user-error.ts'
import { isRequestId, REQUEST_BYTES_MAX } from '../../interface/engine-messages.ts'

const REQUEST = '.request'
/** The session has read the answer by then. */
const ANSWER_KEPT_MS = 30_000

export interface MailboxOptions {
  readonly folder: ConfinedPath
  readonly account: Account | undefined
  /** Called once for each request, one after the other. If it throws, the request is refused. */
  onRequest(id: string, line: string): void | Promise<void>
  /** Returns the answer to a request that is refused. */
  refusal(problem: string): string
  onError(error: unknown): void
}

export class Mailbox {
  readonly #options: MailboxOptions
  #watcher: FSWatcher | undefined
  /** Reads of the folder are serialised, so that a request is handled once. */
  #reading: Promise<void> = Promise.resolve()
  /** Whether a read has yet to begin, which will see all changes until then. */
  #isReadQueued = false

  private constructor(options: MailboxOptions) {
    this.#options = options
  }

  /** Discards requests to an earlier process, as they may have crashed it. */
  static async open(options: MailboxOptions): Promise<Mailbox> {
    const mailbox = new Mailbox(options)
    await removeEntry(options.folder)
    await makeOwnedFolder(options.folder, options.account)
    mailbox.#watcher = await withFolder(options.folder, async (folder) => watch(folder, () => mailbox.#queueRead()))
    mailbox.#watcher.on('error', options.onError)
    return mailbox
  }

  #queueRead(): void {
    if (this.#isReadQueued) return
    this.#isReadQueued = true
    this.#reading = this.#reading.then(() => this.#readAll()).catch(this.#options.onError)
  }

  async #readAll(): Promise<void> {
    this.#isReadQueued = false
    for (const name of await listNames(this.#options.folder)) {
      const id = name.slice(0, -REQUEST.length)
      if (name.endsWith(REQUEST) && isRequestId(id)) await this.#read(id).catch(this.#options.onError)
    }
  }

  async #read(id: string): Promise<void> {
    const { folder, onRequest, refusal } = this.#options
    const path = below(folder, `${id}${REQUEST}`)
    try {
      const content = await readText(path, REQUEST_BYTES_MAX)
      if (!content.endsWith('\n')) return
      await removeEntry(path)
      await onRequest(id, content.slice(0, -1))
    } catch (error) {
      await removeEntry(path)
      const isTooLong = (error as NodeJS.ErrnoException).code === 'EFBIG'
      await this.answer(
        id,
        refusal(isTooLong ? `the request has more than ${REQUEST_BYTES_MAX} bytes` : messageOf(error)),
      )
    }
  }

  /** @param id as `onRequest` got it */
  async answer(id: string, content: string): Promise<void> {
    const path = below(this.#options.folder, `${id}.answer`)
    await replaceOwned(path, content, this.#options.account)
    removeLater(path, ANSWER_KEPT_MS)
  }

  close(): void {
    this.#watcher?.close()
  }
}

/** A failure is ignored: the folder is emptied at the next start of the engine. */
export function removeLater(path: ConfinedPath, afterMs: number): void {
  setTimeout(() => removeEntry(path).catch(() => {}), afterMs).unref()
}
