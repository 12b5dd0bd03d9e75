/** The thread that renews the lease of the active manager while its main thread is blocked. */
import { hostTimeouts } from '../../instance/failure-detection/host-stage.ts'
import { etcdAccessFrom } from '../../system/etcd/etcd-access-file.ts'
import { EtcdClient, type Transaction } from '../../system/etcd/etcd-client.ts'
import { bootTimeMs } from '../../system/time/boot-clock.ts'
import { renewWhenLate } from '../../system/time/lease-thread.ts'

export interface ManagerRenewal {
  /** The root of the home. */
  readonly home: string
  /** The path of the file that leads to etcd. */
  readonly etcdAccess: string
  readonly heartbeat: Transaction
}

let etcd: EtcdClient | undefined

renewWhenLate<ManagerRenewal>((lease, { home, etcdAccess, heartbeat }) => {
  etcd ??= new EtcdClient(etcdAccessFrom(etcdAccess))
  const sentMs = bootTimeMs()
  const { managerLeaseMs } = hostTimeouts(home)
  etcd.txn(heartbeat, { timeoutMs: managerLeaseMs }).then(
    ({ outcome }) => outcome === 'applied' && lease.extend(sentMs + managerLeaseMs),
    // The main thread reports why the lease was not renewed.
    () => {},
  )
})
