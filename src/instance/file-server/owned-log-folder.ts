/** A log folder on the local disk, not encrypted: where the engine looks for copies if its supervisor is of an earlier version. */

import type { LogFolder } from '../../engine/interface/file-rules.ts'
import { below, listNames, removeEntry } from '../../system/files/confined-files.ts'
import { makeOwnedFolder, replaceOwned } from '../../system/files/owned-files.ts'
import type { Account } from '../../system/process/account.ts'

export class OwnedLogFolder implements LogFolder {
  readonly #path: string
  readonly #account: Account | undefined

  /** @param account the owner of the files; undefined: the current user */
  constructor(path: string, account: Account | undefined) {
    this.#path = path
    this.#account = account
  }

  names(): Promise<readonly string[]> {
    return listNames(below(this.#path)).catch(() => [])
  }

  async write(name: string, content: Uint8Array): Promise<void> {
    // The engine moves files out of the folder, so it has to own it.
    await makeOwnedFolder(this.#path, this.#account)
    await replaceOwned(below(this.#path, name), content, this.#account)
  }

  remove(name: string): Promise<void> {
    return removeEntry(below(this.#path, name))
  }
}
