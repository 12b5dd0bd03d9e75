/**
 * The global writer endpoint, which every region resolves to the writer of the primary cluster:
 *
 *   shop.global-k3j9x0q2m4zt.global.rds.borealis.internal
 */
import type { DatabaseSync } from 'node:sqlite'
import { type GlobalRecord, primaryOf } from '../../records/global/global-records.ts'
import { globalOfCluster } from '../../records/global/global-table.ts'
import { fullPairs } from '../../records/regions/paired-regions.ts'
import { isPromotionPending } from './changes.ts'

/** The length of the hash of a region. */
const HASH_CHARS = 12

/**
 * The address of the endpoint between two writers. Resolvers cache a missing name, and many clients do not retry it, while nothing
 * ever listens here: no instance gets an address that ends with 255.
 */
export const CLOSED_ADDRESS = '127.20.0.255'

/** @param domain that of the region which resolves the name */
export const globalEndpointName = ({ id, definition }: GlobalRecord, domain: string): string =>
  `${definition.name}.global-${id.slice(-HASH_CHARS).toLowerCase()}.global.${domain}`

/** The names that the certificates of a cluster need, so that clients of all regions can verify them after a promotion. */
export function globalNamesOf(database: DatabaseSync, resourceId: string, domain: string): string[] {
  const record = globalOfCluster(database, resourceId)
  if (record?.kind !== 'global') return []
  const domains = new Set([domain, ...fullPairs(database).map((each) => each.domain)])
  return [...domains].map((each) => globalEndpointName(record, each))
}

/**
 * The addresses of a primary in another region. There are none between two terms, so that no client gets to the old writer.
 * @param network identifies the loopback interface of this machine
 */
export function remoteWriterAddresses(record: GlobalRecord, network: string): readonly string[] {
  const writer = primaryOf(record)?.facts.writer
  if (writer === undefined || isPromotionPending(record)) return []
  return writer.network === network ? writer.addresses : writer.externalAddresses
}
