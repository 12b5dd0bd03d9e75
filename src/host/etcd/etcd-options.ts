/** The command line of a machine's member of etcd. */
import type { Home } from '../home/home.ts'
import { memberFiles } from '../peers/etcd-member-folder.ts'
import { boundMachine } from '../peers/host-addresses.ts'
import { etcdClientUrl, etcdPeerUrl, type Machine } from '../peers/machine.ts'
import { peerFiles } from '../peers/membership.ts'
import { ensureTrustAnchor } from './etcd-trust.ts'

/** A member ignores this once it has data. */
export interface InitialCluster {
  readonly state: 'new' | 'existing'
  readonly members: readonly { readonly name: string; readonly peerUrl: string }[]
  /** Distinguishes a new cluster from an earlier one with the same addresses. */
  readonly token?: string
}

export const TUNING = {
  // Followers elect a new leader after 0.7 to 1.4 s without a heartbeat.
  'heartbeat-interval': 100,
  'election-timeout': 700,
  // A member that was cut off or stalled does not depose a leader that the others still hear.
  'pre-vote': true,
  // Old revisions only serve reads in several pages.
  'auto-compaction-mode': 'periodic',
  'auto-compaction-retention': '5m',
  'quota-backend-bytes': 4 * 2 ** 30,
  // A cell of the registry has up to 4 MiB.
  'max-request-bytes': 8 * 2 ** 20,
  // Entries stay in memory until the next snapshot. The default is 100,000.
  'snapshot-count': 5000,
  // Its check makes each new member wait 5 s for the last one, while two voters cannot lose either. `etcd-members.ts`
  // protects the quorum instead.
  'strict-reconfig-check': false,
  logger: 'zap',
  'log-level': 'warn',
}

export function formatArguments(options: Readonly<Record<string, unknown>>, initial: InitialCluster): string[] {
  const all = {
    ...options,
    'initial-cluster': initial.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(','),
    'initial-cluster-state': initial.state,
    ...(initial.token !== undefined && { 'initial-cluster-token': initial.token }),
  }
  return Object.entries(all).map(([name, value]) => `--${name}=${value}`)
}

/** Also writes the trust anchor that the arguments name. */
export function etcdArguments(home: Pick<Home, 'peers'>, machine: Machine, initial: InitialCluster): string[] {
  const files = peerFiles(home)
  const anchor = ensureTrustAnchor(home)
  const bound = boundMachine(home, machine)
  const options = {
    name: machine.name,
    'data-dir': memberFiles(home).data,
    'listen-client-urls': etcdClientUrl(bound),
    'advertise-client-urls': etcdClientUrl(machine),
    'listen-peer-urls': etcdPeerUrl(bound),
    'initial-advertise-peer-urls': etcdPeerUrl(machine),
    'client-cert-auth': true,
    'trusted-ca-file': anchor,
    'cert-file': files.certificate,
    'key-file': files.key,
    'peer-client-cert-auth': true,
    'peer-trusted-ca-file': anchor,
    'peer-cert-file': files.certificate,
    'peer-key-file': files.key,
    ...TUNING,
  }
  return formatArguments(options, initial)
}
