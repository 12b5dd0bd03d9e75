/** Chooses the instances that an endpoint leads to, by Aurora's rules. Pure. */

export interface EndpointInstance {
  readonly name: string
  readonly role: 'writer' | 'reader'
  /** Whether it accepts connections. */
  readonly available: boolean
  /** Whether the instance will be restarted when its sessions have ended. */
  readonly draining?: boolean
}

export interface CustomMembership {
  readonly type: 'READER' | 'WRITER' | 'ANY'
  /** Only these instances; when empty, all, including future ones. Deleted instances may be in the list. */
  readonly staticMembers: readonly string[]
  /** Instances that are never members. */
  readonly excludedMembers: readonly string[]
}

const ROLE_OF = { READER: 'reader', WRITER: 'writer', ANY: undefined } as const

/** Draining instances get new connections only when there are no others. */
const preferNotDraining = <T extends EndpointInstance>(members: readonly T[]): readonly T[] => {
  const others = members.filter(({ draining = false }) => !draining)
  return others.length > 0 ? others : members
}

/** Members of a custom endpoint: those in its lists that have the right role now. The lists do not change with roles. */
export function customMembers<T extends EndpointInstance>(
  { type, staticMembers, excludedMembers }: CustomMembership,
  instances: readonly T[],
): readonly T[] {
  const wanted = ROLE_OF[type]
  const members = instances.filter(
    ({ name, role, available }) =>
      available &&
      (wanted === undefined || role === wanted) &&
      (staticMembers.length === 0 || staticMembers.includes(name)) &&
      !excludedMembers.includes(name),
  )
  return preferNotDraining(members)
}

/**
 * Members of the reader endpoint: the readers. Without available readers it leads to the writer, even if that does not accept
 * connections yet: clients retry refused connections, but may cache that a host name does not exist.
 */
export function readerMembers<T extends EndpointInstance>(instances: readonly T[]): readonly T[] {
  const readers = instances.filter(({ role, available }) => role === 'reader' && available)
  return readers.length > 0 ? preferNotDraining(readers) : instances.filter(({ role }) => role === 'writer')
}
