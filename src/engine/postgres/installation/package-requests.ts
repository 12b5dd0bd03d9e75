/**
 * Installs packages that the script of an extension requests (`requestPackage`), and those that the data needs: a list of them is
 * in the data directory, so that branches and restored clusters have their libraries as well.
 */

import { below, type ConfinedPath, readText } from '../../../system/files/confined-files.ts'
import { replaceOwned } from '../../../system/files/owned-files.ts'
import { logError } from '../../../system/log-line.ts'
import type { Account } from '../../../system/process/account.ts'
import { PACKAGE_REQUESTS } from '../sql/extension-scripts.ts'
import { Mailbox } from '../sql/mailbox.ts'
import type { PostgresBinaries } from './binaries.ts'
import { addDebianPackages } from './debian-build.ts'
import { LATER_PACKAGES } from './extension-packages.ts'

/** A file in the data directory, with a name in each line. */
export const NEEDED_PACKAGES = 'borealis.packages'

const readNames = async (path: ConfinedPath): Promise<readonly string[]> =>
  (await readText(path).catch(() => '')).split('\n').filter((name) => Object.hasOwn(LATER_PACKAGES, name))

interface Place {
  readonly binaries: PostgresBinaries
  readonly dataDirectory: string
  readonly runFolder: string
  readonly account: Account | undefined
}

export class PackageRequests {
  readonly #place: Place
  #mailbox: Mailbox | undefined
  /** The installation of what the data needs, for which requests wait. */
  #installing: Promise<void> = Promise.resolve()

  private constructor(place: Place) {
    this.#place = place
  }

  static async open(place: Place): Promise<PackageRequests | undefined> {
    const { binaries, account } = place
    if (binaries.version.packages.from !== 'debian') return undefined
    const requests = new PackageRequests(place)
    requests.#mailbox = await Mailbox.open({
      folder: below(place.runFolder, PACKAGE_REQUESTS),
      account,
      onRequest: async (id, name) => {
        await requests.#install(name)
        await requests.#mailbox?.answer(id, '')
      },
      refusal: (problem) => problem,
      // The folder was removed, because the server has ended.
      onError: () => {},
    })
    await requests.installNeeded()
    return requests
  }

  /** Begins to install what the data needs. Until then, functions of these extensions fail: a start must not wait for a download. */
  async installNeeded(): Promise<void> {
    const { binaries, dataDirectory } = this.#place
    const needed = await readNames(below(dataDirectory, NEEDED_PACKAGES))
    if (needed.length === 0) return
    this.#installing = this.#installing
      .then(() => addDebianPackages(binaries.version, binaries.folder, needed))
      .catch((error: unknown) => {
        logError('extensions of the database lack libraries', error)
      })
  }

  async #install(name: string): Promise<void> {
    const { binaries, dataDirectory, account } = this.#place
    if (!Object.hasOwn(LATER_PACKAGES, name)) throw new Error(`${name} is not a known package`)
    await this.#installing
    await addDebianPackages(binaries.version, binaries.folder, [name])
    const list = below(dataDirectory, NEEDED_PACKAGES)
    const needed = new Set([...(await readNames(list)), name])
    await replaceOwned(list, [...needed, ''].join('\n'), account)
  }

  close(): void {
    this.#mailbox?.close()
  }
}
