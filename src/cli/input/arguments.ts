/** Parses values that several commands take. Every error is a `UsageError`. */

import { GROUP_MEMBERS_MAX } from '../../engine/interface/writer-group.ts'
import type { SocketAddress } from '../../gateway/socket-address.ts'
import { type CopyCount, isCopyCount } from '../../protocol/group.ts'
import { CLUSTER_NAME_RULE, isClusterName } from '../../records/names/cluster-name.ts'
import { CLUSTER_READERS_MAX } from '../../records/quotas.ts'
import { UsageError } from '../../system/user-error.ts'
import { parseNumber } from './typed-values.ts'

/** @throws UsageError */
export function parseReaders(text: string): number {
  return parseNumber('--readers', text, { least: 0, most: CLUSTER_READERS_MAX })
}

/** @returns undefined for a cluster with one writer @throws UsageError */
export function parseWriters(text: string | undefined, readers: number): number | undefined {
  if (text === undefined) return undefined
  if (readers > 0) throw new UsageError('use either --writers or --readers: a multi-master cluster has only writers')
  return parseNumber('--writers', text, { least: 1, most: GROUP_MEMBERS_MAX })
}

/** The range of memory sizes, up to a tebibyte. */
const MEMORY_RULE = { least: 1, most: 1 << 20, unit: 'mebibytes' } as const

/** `--memory-mib N` @throws UsageError */
export const parseMemory = (text: string | undefined): number | undefined =>
  text === undefined ? undefined : Math.floor(parseNumber('--memory-mib', text, MEMORY_RULE))

/** `--listen ADDRESS:PORT`, where the address may be a name. @throws UsageError */
export function parseListenAddress(text: string): SocketAddress {
  const [, six, four, digits] = /^(?:\[([\da-f:]+)\]|([\w.-]+)):(\d{1,5})$/i.exec(text.trim()) ?? []
  const port = Number(digits)
  if (!(port > 0 && port < 65_536))
    throw new UsageError(`--listen ${text}: the value must be ADDRESS:PORT, such as localhost:5000 or 0.0.0.0:5000`)
  return { address: six ?? four ?? '', port }
}

/** @throws UsageError */
export function parseCopies(text: string): CopyCount {
  const copies = /^\d$/.test(text.trim()) ? Number(text) : 0
  if (!isCopyCount(copies)) throw new UsageError(`--copies ${text}: the value must be 1, 3 or 6`)
  return copies
}

/** @throws UsageError */
export function parseNewClusterName(name = ''): string {
  if (!isClusterName(name)) throw new UsageError(`${name} is not a valid cluster name: ${CLUSTER_NAME_RULE}`)
  return name
}
