/** The folders of the host into which exports may be written. Users of the API must not choose where the region's user creates files. */
import { isAbsolute, join, relative, resolve } from 'node:path'
import { errorCode, fromRoot, listNames, withFolder } from '../../system/files/confined-files.ts'
import { messageOf, UserError } from '../../system/user-error.ts'

export const EXPORT_FOLDERS = 'BOREALIS_EXPORT_FOLDERS'

/** The command sends its request at once. */
const PERMIT_MS = 120_000

/** One export of `borealis export`, which the region's user has announced on the control socket. */
export interface ExportPermit {
  readonly name: string
  readonly sourceArn: string
  readonly folder: string
}

/** @throws UserError for a path that is not absolute */
export function configuredExportFolders(env: NodeJS.ProcessEnv = process.env): readonly string[] {
  const folders = (env[EXPORT_FOLDERS] ?? '').split(',').flatMap((each) => each.trim() || [])
  const wrong = folders.find((each) => !isAbsolute(each))
  if (wrong !== undefined) throw new UserError(`${EXPORT_FOLDERS}: ${wrong} must be an absolute path`)
  return folders
}

/** @throws UserError unless the folder exists, and its path contains no link */
export async function checkExportFolder(folder: string): Promise<void> {
  try {
    await withFolder(fromRoot(folder), async () => {})
  } catch (cause) {
    if (errorCode(cause) === 'ENOENT') throw new UserError(`the directory ${folder} does not exist`, { cause })
    if (errorCode(cause) !== 'ENOTDIR') throw cause
    throw new UserError(`${messageOf(cause)}: exports follow no links, so name the directory by its real path`, {
      cause,
    })
  }
}

const isWithin = (path: string, folder: string): boolean => relative(folder, path).split('/')[0] !== '..'

const keyOf = ({ name, sourceArn, folder }: ExportPermit): string =>
  JSON.stringify([name.toLowerCase(), sourceArn.toLowerCase(), resolve(folder)])

export class ExportFolders {
  readonly #listed: readonly string[]
  /** When each permit expires. */
  readonly #permits = new Map<string, number>()

  constructor(listed: readonly string[]) {
    this.#listed = listed
  }

  /** Allows one export into a folder that is not listed. */
  permit(permit: ExportPermit, nowMs = Date.now()): void {
    for (const [key, expiresMs] of this.#permits) if (expiresMs <= nowMs) this.#permits.delete(key)
    this.#permits.set(keyOf(permit), nowMs + PERMIT_MS)
  }

  /** Checks a new export, and uses up its permit. Nothing is revealed about folders that are not allowed. @throws UserError */
  async check(wanted: ExportPermit, nowMs = Date.now()): Promise<void> {
    const { name, folder } = wanted
    const isPermitted = (this.#permits.get(keyOf(wanted)) ?? 0) > nowMs
    this.#permits.delete(keyOf(wanted))
    if (!isPermitted && !this.#listed.some((each) => isWithin(folder, each)))
      throw new UserError(
        `${folder} is not below an export directory of this region: its operator lists them with borealis up --export-folder DIRECTORY, or in ${EXPORT_FOLDERS}`,
      )
    await checkExportFolder(folder)
    const names = await listNames(fromRoot(join(folder, name))).catch((error: unknown) => {
      if (errorCode(error) === 'ENOENT') return []
      throw error
    })
    if (names.length > 0) throw new UserError(`${folder} has a directory ${name} already`)
  }
}
