/** Lets a busy writer checkpoint before its volume is cloned. Writing its pages takes less time than the clone's replay would. */
import { setTimeout as pause } from 'node:timers/promises'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import type { ClusterLoopDependencies } from './cluster-loop.ts'

/** Half of the read timeout of AWS's CLI. The clone is right without the checkpoint, too. */
const WAIT_MS_MAX = 30_000
const POLL_MS = 50

export async function shortenReplay(
  { hosts, observer }: Pick<ClusterLoopDependencies, 'hosts' | 'observer'>,
  { writer }: ClusterRecord,
): Promise<void> {
  if (writer === null) return
  const longReplay = () => {
    const seen = observer.observe().seen.get(writer)
    return seen?.phase === 'running' ? seen.report?.longReplay : undefined
  }
  const end = longReplay()?.to
  if (end === undefined) return
  hosts.tell(writer, { do: 'checkpoint' })
  const lateMs = performance.now() + WAIT_MS_MAX
  while ((longReplay()?.from ?? end) < end && performance.now() < lateMs) await pause(POLL_MS)
}
