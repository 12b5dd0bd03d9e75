import { etcdAccessFrom } from '../../system/etcd/etcd-access-file.ts'
import { EtcdClient } from '../../system/etcd/etcd-client.ts'
import type { Home } from '../home/home.ts'
import { isEtcdExternal } from './etcd-access.ts'
import { peerFiles } from './membership.ts'

/** A client of the etcd of a region with several hosts. It follows changes of the membership and of the credentials. */
export const openEtcd = (home: Pick<Home, 'peers'>): EtcdClient => new EtcdClient(etcdAccessFrom(peerFiles(home).etcd))

/** Whether the user runs etcd, so that the managers have no members. */
export const usesExternalEtcd = (home: Pick<Home, 'peers'>): boolean => isEtcdExternal(peerFiles(home).etcd)

export async function withEtcd<T>(home: Pick<Home, 'peers'>, body: (etcd: EtcdClient) => Promise<T>): Promise<T> {
  const etcd = openEtcd(home)
  try {
    return await body(etcd)
  } finally {
    etcd.close()
  }
}
