/** Writes the status of a global database to a file, from which Aurora's SQL functions and tables read it. */
import { join } from 'node:path'
import { inItsFolder, removeEntry } from '../../system/files/confined-files.ts'
import { replaceOwned } from '../../system/files/owned-files.ts'
import type { Account } from '../../system/process/account.ts'
import { SerialQueue } from '../../system/time/serial-queue.ts'
import type { GlobalStatus } from '../interface/global-database.ts'

/** The file contains a `GlobalStatus`, and only exists in members of a global database. */
export const globalStatusFile = (folder: string): string => join(folder, 'global-status.json')

export class GlobalStatusFile {
  readonly #path: string
  readonly #account: Account | undefined
  /** Empty at first, because an earlier run of the instance may have left the file. */
  #written = ''
  readonly #writes = new SerialQueue()

  /** @param account the engine's user; undefined: the current one */
  constructor(folder: string, account: Account | undefined) {
    this.#path = globalStatusFile(folder)
    this.#account = account
  }

  /** Calls are serialised. */
  write(status: GlobalStatus | null): Promise<void> {
    return this.#writes.run(async () => {
      const text = JSON.stringify(status)
      if (text === this.#written) return
      if (status === null) await removeEntry(inItsFolder(this.#path))
      else await replaceOwned(this.#path, text, this.#account)
      this.#written = text
    })
  }
}
