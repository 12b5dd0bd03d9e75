/** The regions that this one is paired with, and its own end of the links. A region that was never paired has no tables. */
import type { DatabaseSync } from 'node:sqlite'
import {
  counterpartIn,
  isFullPair,
  type LinkAddress,
  type PairedRegion,
  type RegionAccount,
} from '../../link/interface/paired-region.ts'
import type { Certified } from '../../system/crypto/certificates.ts'
import { hasTable, statement } from '../../system/files/sqlite-statements.ts'
import { accountId } from '../accounts/account.ts'
import { memberAccounts } from '../accounts/member-accounts.ts'

/** Created by the first `region invite` or `region join`. */
export interface LinkSettings {
  /** The key is sealed. */
  readonly authority: Certified
  /** Where a single host listens. With several, the active manager listens on this port of its host's address. */
  readonly listen: LinkAddress
  /** The address of a proxy or router to which other regions connect instead. */
  readonly advertised: LinkAddress | null
  /** Times of expiry by the hash of the secret, which has the prefix `witness:` for that role. */
  readonly invitations: Readonly<Record<string, number>>
}

export function readRecords<T>(database: DatabaseSync, table: string): T[] {
  if (!hasTable(database, table)) return []
  return statement(database, `SELECT record FROM ${table} ORDER BY name`)
    .all()
    .map(({ record }) => JSON.parse(String(record)) as T)
}

export function putRecord(database: DatabaseSync, table: string, name: string, record: object): void {
  // Earlier versions expect the first two tables together.
  if (!hasTable(database, table))
    for (const each of ['link_settings', 'paired_region', table])
      database.exec(
        `CREATE TABLE IF NOT EXISTS ${each} (name TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT, WITHOUT ROWID`,
      )
  database
    .prepare(`INSERT INTO ${table} VALUES (?1, ?2) ON CONFLICT (name) DO UPDATE SET record = ?2`)
    .run(name, JSON.stringify(record))
}

export function removeRecord(database: DatabaseSync, table: string, name: string): void {
  if (hasTable(database, table)) database.prepare(`DELETE FROM ${table} WHERE name = ?`).run(name)
}

export const linkSettings = (database: DatabaseSync): LinkSettings | undefined =>
  readRecords<LinkSettings>(database, 'link_settings')[0]
export const putLinkSettings = (database: DatabaseSync, settings: LinkSettings): void =>
  putRecord(database, 'link_settings', 'own', settings)

/** Limits have their own table: a manager of an earlier version drops the fields of a paired region that it does not know. */
const LIMITS = 'pairing_limit'

/** Sorted by name. */
export function pairedRegions(database: DatabaseSync): PairedRegion[] {
  const limits = readRecords<Pick<PairedRegion, 'name' | 'role'>>(database, LIMITS)
  const regions = readRecords<PairedRegion>(database, 'paired_region')
  return regions.map((region) => ({ ...region, ...limits.find(({ name }) => name === region.name) }))
}

/** The regions that can share global clusters with this one. */
export const fullPairs = (database: DatabaseSync): PairedRegion[] => pairedRegions(database).filter(isFullPair)

/** The accounts of this region, as it describes them to others. */
export const regionAccounts = (database: DatabaseSync): RegionAccount[] => [
  { id: accountId(database), name: null },
  ...memberAccounts(database).map(({ id, name }) => ({ id, name })),
]

/** The id that an account of this region has in a fully paired one. */
interface AccountAlias {
  readonly id: string
  readonly localId: string
}

/** Aliases outlast their pairings: otherwise the removal of a lost region would lock users out of keys, and lift denials. */
const ALIASES = 'account_alias'
/** More than all accounts have in all paired regions. */
const ALIASES_MAX = 10_000

/** Returns the ids of this region's accounts by their aliases. An id keeps its first meaning while that account exists. */
export function accountAliases(database: DatabaseSync): ReadonlyMap<string, string> {
  const aliases = new Map<string, string>()
  if (!hasTable(database, 'paired_region')) return aliases
  const accounts = regionAccounts(database)
  const present = fullPairs(database).flatMap((region) =>
    accounts.flatMap((own): AccountAlias[] => {
      const other = counterpartIn(region.accounts, own)
      return other === undefined ? [] : [{ id: other.id, localId: own.id }]
    }),
  )
  const localIds = new Set(accounts.map(({ id }) => id))
  for (const { id, localId } of [...readRecords<AccountAlias>(database, ALIASES), ...present])
    if (localIds.has(localId) && !localIds.has(id) && !aliases.has(id)) aliases.set(id, localId)
  return aliases
}

/** The ids that this region's accounts have in paired regions. */
export interface AccountIds {
  /** Maps an alias to its account's id, and any other id to itself. */
  readonly localId: (id: string) => string
  readonly aliasesOf: (localId: string) => readonly string[]
}

/** Use the result for one request. */
export function localAccountIds(database: DatabaseSync, caller: string): AccountIds {
  // Most policies and requests have no other id than the caller's.
  let known: ReadonlyMap<string, string> | undefined
  const aliases = () => (known ??= accountAliases(database))
  return {
    localId: (id) => (id === caller ? id : (aliases().get(id) ?? id)),
    aliasesOf: (id) => [...aliases()].flatMap(([alias, localId]) => (localId === id ? [alias] : [])),
  }
}

/** Call this before a pairing changes. */
function keepAliases(database: DatabaseSync): void {
  const kept = new Map(readRecords<AccountAlias>(database, ALIASES).map(({ id, localId }) => [id, localId]))
  const changed = [...accountAliases(database)].filter(([id, localId]) => kept.get(id) !== localId)
  for (const [id, localId] of changed.slice(0, Math.max(ALIASES_MAX - kept.size, 0)))
    putRecord(database, ALIASES, id, { id, localId })
}

/** The limit is written first and removed last, so that a crash cannot lift it. */
export function putPairedRegion(database: DatabaseSync, { role = 'full', ...region }: PairedRegion): void {
  const { name } = region
  keepAliases(database)
  if (role !== 'full') putRecord(database, LIMITS, name, { name, role })
  putRecord(database, 'paired_region', name, region)
  if (role === 'full') removeRecord(database, LIMITS, name)
}

export function removePairedRegion(database: DatabaseSync, name: string): void {
  keepAliases(database)
  for (const table of ['paired_region', LIMITS]) removeRecord(database, table, name)
}
