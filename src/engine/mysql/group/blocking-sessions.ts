/**
 * Finds the sessions whose metadata locks hold up a schema change, during which writers are paused. Open transactions, running queries,
 * `LOCK TABLES`, `HANDLER` and `FLUSH TABLES WITH READ LOCK` all hold such locks. Pure.
 */

export interface MetadataLock {
  readonly session: number
  /** False for the applier, and for sessions of the service. */
  readonly isClient: boolean
  readonly isIdle: boolean
  /** `GLOBAL`, `TABLE` and so on. */
  readonly scope: string
  /** The schema and name of the object within its scope. */
  readonly object: string
  /** `SHARED_READ`, `EXCLUSIVE` and so on. */
  readonly type: string
  readonly isGranted: boolean
}

export interface LockState {
  readonly locks: readonly MetadataLock[]
  /** Whether the applier waits for `FLUSH TABLES`, which needs all tables closed and requests no lock for that. */
  readonly isFlushing: boolean
}

/** The locks of queries and DML, which are compatible with each other. */
const WEAK = ['SHARED_READ', 'SHARED_WRITE', 'SHARED_WRITE_LOW_PRIO', 'INTENTION_EXCLUSIVE']
/** The locks that only DDL requests. */
const OF_DDL = ['SHARED_UPGRADABLE', 'SHARED_NO_WRITE', 'EXCLUSIVE']

/** Held by each statement that writes, and by `LOCK TABLES ... WRITE`. It conflicts with `super_read_only`. */
const isWriteIntent = ({ scope, type }: MetadataLock): boolean => scope === 'GLOBAL' && type === 'INTENTION_EXCLUSIVE'

/** Whether a schema change may depend on a lock request. */
const isUrgent = (request: MetadataLock): boolean =>
  !request.isClient || OF_DDL.includes(request.type) || isWriteIntent(request)

function blocks(lock: MetadataLock, request: MetadataLock): boolean {
  if (lock.session === request.session || lock.scope !== request.scope || lock.object !== request.object) return false
  // A weak request also queues behind strong ones that are not granted yet.
  if (WEAK.includes(request.type)) return !WEAK.includes(lock.type)
  // Strong requests for the global lock are those of the pause.
  return lock.isGranted && request.scope !== 'GLOBAL'
}

/**
 * Returns the clients that the applier, DDL or the pause wait for. Running DDL is never among them, and the pause waits for running
 * writes.
 * @param isPausing whether the member is trying to set `super_read_only`
 */
export function blockingSessions({ locks, isFlushing }: LockState, isPausing: boolean): Set<number> {
  const requests = locks.filter((lock) => !lock.isGranted && isUrgent(lock))
  const isBlocking = (lock: MetadataLock): boolean =>
    requests.some((request) => blocks(lock, request)) ||
    (isPausing && lock.isIdle && isWriteIntent(lock)) ||
    (isFlushing && lock.isGranted && lock.scope === 'TABLE')
  const sessionsWith = (matches: (lock: MetadataLock) => boolean): Set<number> =>
    new Set(locks.filter((lock) => lock.isClient && matches(lock)).map(({ session }) => session))
  return sessionsWith(isBlocking).difference(sessionsWith(({ isIdle, type }) => !isIdle && OF_DDL.includes(type)))
}
