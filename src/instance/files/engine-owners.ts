/**
 * Files in a volume belong to root or to the engine, with ids that are the same on every machine. The engine's own id
 * differs: if root started the region, each cluster has one, otherwise it is the current user's. Files with any other stored
 * owner, for example from the home of another user, belong to the engine too.
 */
import type { FileOwners, IdMap } from '../../fuse/file-owners.ts'
import { type Account, STORED_ENGINE_ID } from '../../system/process/account.ts'

const ROOT_ID = 0

/** @param ours the id of the file server's process, which acts as root */
const engineIds = (ours: number, engine: number): IdMap => ({
  toKernel: (stored) => (stored === ROOT_ID ? ours : engine),
  toStored: (id) => (id === ours && ours !== engine ? ROOT_ID : STORED_ENGINE_ID),
})

export const ourAccount = (): Account => ({ uid: process.getuid?.() ?? ROOT_ID, gid: process.getgid?.() ?? ROOT_ID })

/** Returns the owners for the mount of an engine. @param engine undefined: it runs as the current user */
export function engineOwners(engine: Account | undefined, ours = ourAccount()): FileOwners {
  const { uid, gid } = engine ?? ours
  return { uid: engineIds(ours.uid, uid), gid: engineIds(ours.gid, gid) }
}

/** Files of root and of the engine are ours. Other ids are passed on unchanged, so that files can be given to any user. */
const readerIds = (ours: number): IdMap => ({
  toKernel: (stored) => (stored === STORED_ENGINE_ID || stored === ROOT_ID ? ours : stored),
  toStored: (id) => (id === ours ? ROOT_ID : id),
})

/** Returns the owners for a mount without an engine, in which users read the files of a volume. */
export function readerOwners(ours = ourAccount()): FileOwners {
  return { uid: readerIds(ours.uid), gid: readerIds(ours.gid) }
}
