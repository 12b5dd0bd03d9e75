/**
 * Where databases have their data: in volumes, or in ordinary folders if file systems cannot be mounted. A home keeps what it was
 * created with, because the data in one place would look lost to a database in the other.
 */
import { existsSync, mkdirSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { canCreateOwnNamespaces, inOwnNamespaces } from '../../fuse/own-namespaces.ts'
import { parseVolumeName } from '../../protocol/lsn.ts'
import { UserError } from '../../system/user-error.ts'
import type { Home } from './home.ts'
import { type MountingCommand, mountingCommand } from './mount-check.ts'

export interface DataPlace {
  readonly mounting: MountingCommand
  /** The folder with the data of all databases; undefined: it is in volumes. */
  readonly databases: string | undefined
  /** Why it is not in volumes, for users; null if it is, or if the home was created earlier. */
  readonly notice: string | null
}

/** Instances without a volume mount nothing, but an ordinary user needs namespaces for the sandboxes of engines. */
const withoutMounts = async (): Promise<MountingCommand> =>
  process.getuid?.() !== 0 && (await canCreateOwnNamespaces()) ? inOwnNamespaces : (command) => command

/** `BOREALIS_VOLUMES` @throws UserError */
function areVolumesRequired(): boolean {
  const value = process.env.BOREALIS_VOLUMES
  if (value && value !== 'required')
    throw new UserError(`BOREALIS_VOLUMES=${value}: it must be required, or not be set`)
  return Boolean(value)
}

/** The home exists, and may be new. @throws UserError when it has or requires volumes, but file systems cannot be mounted */
export async function findDataPlace(home: Home): Promise<DataPlace> {
  const { databases, control } = home
  const isRequired = areVolumesRequired()
  if (existsSync(databases) && isRequired)
    throw new UserError(`BOREALIS_VOLUMES is required, but ${home.root} keeps its databases in ordinary directories`)
  if (existsSync(databases)) return { mounting: await withoutMounts(), databases, notice: null }
  try {
    return { mounting: await mountingCommand(home), databases: undefined, notice: null }
  } catch (error) {
    if (!(error instanceof UserError) || isRequired || existsSync(control) || existsSync(home.peers)) throw error
    mkdirSync(databases, { mode: 0o711 })
    const notice = `data is kept in ordinary directories, because file systems cannot be mounted: ${error.message}`
    return { mounting: await withoutMounts(), databases, notice }
  }
}

/** @throws Error for anything but the name of a volume */
export async function deleteDatabaseFolder({ databases }: Pick<Home, 'databases'>, volume: string): Promise<void> {
  if (parseVolumeName(volume) === undefined) throw new Error(`${JSON.stringify(volume)} is not the name of a volume`)
  await rm(join(databases, volume), { recursive: true, force: true })
}
