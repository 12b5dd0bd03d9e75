import type { Home } from '../../host/home/home.ts'
import { peerFiles } from '../../host/peers/membership.ts'
import { LeaseThread } from '../../system/time/lease-thread.ts'
import type { LeadershipOptions } from './leadership.ts'
import type { ManagerRenewal } from './lease-worker.ts'

/** Starts the thread for a manager's lease. A standby calls this, so that the thread runs when it is elected. */
export function startLeaseThread(
  home: Pick<Home, 'root' | 'peers'>,
  onError: (error: unknown) => void,
  stallMsMax?: number,
): NonNullable<LeadershipOptions['renewElsewhere']> {
  const thread = new LeaseThread<ManagerRenewal>({
    program: new URL('lease-worker.ts', import.meta.url),
    onError,
    stallMsMax,
  })
  return (lease, heartbeat) => thread.assign(lease, { home: home.root, etcdAccess: peerFiles(home).etcd, heartbeat })
}
