/** Reads the size at which etcd raises the alarm NOSPACE. Before 3.6, only its Prometheus metrics tell it. */
import type { EtcdClient } from '../../system/etcd/etcd-client.ts'
import type { MemberHealth } from './etcd-health.ts'

const METRICS = { timeoutMs: 2000 }
const QUOTA = /^etcd_server_quota_backend_bytes (\S+)$/m

/** @returns the smallest quota of the members that respond; undefined if none tells a limit */
export async function readQuotaBytes(etcd: EtcdClient, members: readonly MemberHealth[]): Promise<number | undefined> {
  const texts = await Promise.all(
    members.map(({ url, status }) => status && etcd.metrics(url, METRICS).catch(() => '')),
  )
  const quotas = texts.map((text = '') => Number(QUOTA.exec(text)?.[1])).filter((bytes) => bytes > 0)
  return quotas.length === 0 ? undefined : Math.min(...quotas)
}
