/**
 * Moves the cells between the registry's file and etcd while they are in use. One place is closed before the other is
 * opened, so calls wait in between, and none sees an earlier state. The file records a move that has begun
 * (`sqlite-pointer.ts`), and any process can finish it. A lock only keeps them from doing the same work.
 *
 * Each attempt reads the state in etcd before the file, and writes to etcd only while that state is unchanged.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { VolumeError } from '../../protocol/errors.ts'
import type { EtcdClient, EtcdEntry, Operation } from '../../system/etcd/etcd-client.ts'
import { type FolderLock, lockFolder } from '../../system/files/folder-lock.ts'
import { SystemError } from '../../system/system-error.ts'
import {
  CELL_PREFIX,
  formatState,
  inBatches,
  parseCell,
  parseState,
  putCell,
  type RegistryState,
  STATE_KEY,
} from './etcd-cells.ts'
import { translateEtcdError } from './real-etcd-registry.ts'
import {
  beginLeaving,
  beginReturning,
  type CellPlace,
  endLeaving,
  endReturning,
  leavingCells,
  placeOfCells,
} from './sqlite-pointer.ts'

const WAIT_MS_MAX = 60_000
const WAIT_PAUSE_MS = 100

const isMoving = (place: CellPlace): boolean => place === 'leaving' || place === 'returning'

export const putState = (state: RegistryState): Operation => ({ put: STATE_KEY, value: formatState(state) })

export async function applyIfUnchanged(
  etcd: EtcdClient,
  state: EtcdEntry | undefined,
  apply: readonly Operation[],
): Promise<boolean> {
  const when = [{ key: STATE_KEY, modRevision: state?.modRevision ?? 0 }]
  return (await etcd.txn({ when, apply })).outcome === 'applied'
}

const beginLoading = (etcd: EtcdClient, state: EtcdEntry | undefined): Promise<boolean> =>
  applyIfUnchanged(etcd, state, [{ deletePrefix: CELL_PREFIX }, putState({ phase: 'loading', offset: 0 })])

async function load(path: string, etcd: EtcdClient, state: EtcdEntry | undefined): Promise<void> {
  const moved = leavingCells(path)
  if (moved === undefined) return
  const batches = inBatches(moved.cells.map(({ key, value }) => putCell(key, value, 'moved')))
  for (const apply of [...batches, [putState({ phase: 'open', offset: moved.versionMax })]])
    if (!(await applyIfUnchanged(etcd, state, apply))) return
}

async function unload(path: string, etcd: EtcdClient, offset: number): Promise<void> {
  const { entries, revision } = await etcd.rangeAll({ prefix: CELL_PREFIX })
  const cells = entries.map((each) => parseCell(each, offset)).sort((a, b) => a.version - b.version)
  endReturning(path, { cells, versionMax: offset + revision })
}

/** Takes the next step of a move that has begun. */
async function continueMove(path: string, etcd: EtcdClient): Promise<void> {
  const entry = await etcd.get(STATE_KEY)
  const state = entry && parseState(entry)
  const place = placeOfCells(path)
  if (place === 'leaving') {
    if (state?.phase === 'open') endLeaving(path)
    else if (state?.phase === 'loading') await load(path, etcd, entry)
    else await beginLoading(etcd, entry)
  } else if (place === 'returning') {
    if (state?.phase === 'open') await applyIfUnchanged(etcd, entry, [putState({ ...state, phase: 'closed' })])
    else if (state?.phase === 'closed') await unload(path, etcd, state.offset)
    else throw noRegistry()
  }
}

const noRegistry = (): VolumeError => new VolumeError('Conflict', 'etcd has no registry that could be moved')

function tryLock(path: string): FolderLock | undefined {
  try {
    return lockFolder(`${path}.move`)
  } catch (error) {
    if (error instanceof SystemError && error.code === 'AlreadyExists') return undefined
    throw error
  }
}

/** Finishes a move in either direction if one has begun, or waits for the process that does. @throws VolumeError */
export async function finishMove(path: string, etcd: EtcdClient): Promise<void> {
  const endMs = performance.now() + WAIT_MS_MAX
  while (isMoving(placeOfCells(path))) {
    const lock = tryLock(path)
    if (lock === undefined) {
      if (performance.now() > endMs) throw new VolumeError('TimedOut', 'another process is still moving the registry')
      await pause(WAIT_PAUSE_MS)
    } else
      await continueMove(path, etcd)
        .catch(translateEtcdError)
        .finally(() => lock.release())
  }
}

/** Repeatable. @throws VolumeError `Conflict`, without a change, if etcd has another registry */
export async function moveToEtcd(path: string, etcd: EtcdClient): Promise<void> {
  await finishMove(path, etcd)
  const entry = await etcd.get(STATE_KEY).catch(translateEtcdError)
  if (placeOfCells(path) === 'here') {
    if (entry !== undefined && parseState(entry).phase === 'open')
      throw new VolumeError('Conflict', 'etcd already has the registry of a region')
    // The file stays open until etcd has accepted a write.
    await beginLoading(etcd, entry).catch(translateEtcdError)
    beginLeaving(path)
  }
  await finishMove(path, etcd)
}

/** Repeatable. Processes of other hosts have no registry afterwards. @throws VolumeError */
export async function moveToFile(path: string, etcd: EtcdClient): Promise<void> {
  if (placeOfCells(path) === 'here') return
  await finishMove(path, etcd)
  const entry = await etcd.get(STATE_KEY).catch(translateEtcdError)
  // A closed registry has moved to the file of another host, which has changed it since.
  if (placeOfCells(path) === 'away' && (entry === undefined || parseState(entry).phase !== 'open')) throw noRegistry()
  beginReturning(path)
  await finishMove(path, etcd)
}
