/**
 * Maps the user and group ids that are stored in files to those that the kernel checks (`default_permissions`). They differ
 * if programs use ids that are only valid on one machine.
 */
export interface IdMap {
  /** Maps a stored id to the kernel's id. */
  readonly toKernel: (stored: number) => number
  /** Maps the id of a process or a chown to the stored id. */
  readonly toStored: (id: number) => number
}

export interface FileOwners {
  readonly uid: IdMap
  readonly gid: IdMap
}

const SAME: IdMap = { toKernel: (id) => id, toStored: (id) => id }

export const SAME_OWNERS: FileOwners = { uid: SAME, gid: SAME }
