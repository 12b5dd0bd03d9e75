/**
 * The operating system user that an engine runs as. Database servers refuse to run as root. When Borealis is started by an
 * ordinary user, they run as that user. When it is started by root, each cluster's engines have a numeric user id of their
 * own (`src/host/machine/engine-accounts.ts`), which needs no entry in /etc/passwd, so nothing on the machine is changed. Only
 * `initdb` and a single-user server need a user with a name (`namedAccount`).
 */
import { chmod, chown, readFile, realpath, stat } from 'node:fs/promises'
import { dirname } from 'node:path'

export interface Account {
  readonly uid: number
  readonly gid: number
}

/**
 * The user id that an engine's files have within volumes, on every machine: the file server translates it to the engine's
 * own id (`src/instance/files/engine-owners.ts`). Engines that belong to no cluster, such as those of tests, run with this id.
 */
export const STORED_ENGINE_ID = 65_525

/** The account of an engine that belongs to no cluster. undefined: it runs as the current user, who is not root. */
export const engineAccount = (): Account | undefined =>
  process.getuid?.() === 0 ? { uid: STORED_ENGINE_ID, gid: STORED_ENGINE_ID } : undefined

/** The id of `nobody` in every distribution. */
const NOBODY_ID = 65_534

/**
 * An unprivileged account that has a name, for programs that need one; undefined unless we are root. Other programs run as
 * `nobody` too, so the group is our own: a folder that only this group may pass through keeps them out, and the kernel
 * does not let them trace a process of another group.
 */
export async function namedAccount(): Promise<Account | undefined> {
  if (process.getuid?.() !== 0) return undefined
  const users = await readFile('/etc/passwd', 'utf8').catch(() => '')
  const uid = /^nobody:[^:]*:(\d+):/m.exec(users)?.[1]
  return { uid: Number(uid ?? NOBODY_ID), gid: STORED_ENGINE_ID }
}

/** Lets only the account pass through a folder; without an account, only the current user. */
export async function letThrough(folder: string, account: Account | undefined): Promise<void> {
  if (account === undefined) return chmod(folder, 0o700)
  await chown(folder, 0, account.gid)
  await chmod(folder, 0o710)
}

const OTHERS_SEARCH = 0o001
const GROUP_SEARCH = 0o010
const OWNER_SEARCH = 0o100

async function canSearch(folder: string, { uid, gid }: Account): Promise<boolean> {
  const { mode, uid: owner, gid: group } = await stat(folder)
  const bit = owner === uid ? OWNER_SEARCH : group === gid ? GROUP_SEARCH : OTHERS_SEARCH
  return (mode & bit) !== 0
}

/** Lists a folder and those above it, from the root down. */
export const foldersTo = (folder: string): string[] =>
  folder === dirname(folder) ? [folder] : [...foldersTo(dirname(folder)), folder]

/** Folders above `path` whose mode does not let the account pass through, from the root down. */
export async function closedFolders(path: string, account: Account | undefined): Promise<string[]> {
  if (account === undefined) return []
  // Symbolic links lead through other folders.
  const above = new Set([...foldersTo(dirname(path)), ...foldersTo(await realpath(dirname(path)))])
  const closed: string[] = []
  for (const folder of above) if (!(await canSearch(folder, account))) closed.push(folder)
  return closed
}
