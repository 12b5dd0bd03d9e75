/** Finds the newest records that a root key opens in a backup store. */
import type { ObjectStore } from '../../backup/stores/object-store.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { UserError } from '../../system/user-error.ts'
import { listRecords, RecordsKey, type RegionRecords } from '../backup/stored-records.ts'

export interface FoundRecords extends RegionRecords {
  /** The names of newer copies that cannot be read. */
  readonly damaged: readonly string[]
}

async function readNewest(store: ObjectStore, key: RecordsKey, names: readonly string[]): Promise<FoundRecords> {
  const damaged: string[] = []
  for (const name of names) {
    try {
      return { ...(await key.open(name, await store.read(name))), damaged }
    } catch (error) {
      if (!(error instanceof StoreError) || (error.code !== 'Corrupt' && error.code !== 'NotFound')) throw error
      damaged.push(name)
    }
  }
  throw new UserError(
    `no copy of the region's records in ${store.location} can be read: restore single clusters with borealis restore`,
  )
}

/** @param id the unique part of the region's endpoint names; undefined: the only region @throws UserError, StoreError */
export async function findRecords(store: ObjectStore, rootKey: Uint8Array, id?: string): Promise<FoundRecords> {
  const { location } = store
  const copies = await listRecords(store)
  if (copies.length === 0)
    throw new UserError(
      `${location} has no records of a region, which earlier versions did not save: check the location, or restore single clusters with borealis restore`,
    )
  const regions = [...Map.groupBy(copies, ({ region }) => region)].flatMap(([region, all]) => {
    const key = new RecordsKey(rootKey, region)
    const names = all.filter(({ keyId }) => keyId === key.id).map(({ name }) => name)
    return names.length === 0 ? [] : [{ region, read: () => readNewest(store, key, names) }]
  })
  if (regions.length === 0)
    throw new UserError(`this root key opens no records in ${location}: use the root key of the lost region`)
  const [chosen, other] = regions.filter(({ region }) => region === (id ?? region))
  if (chosen !== undefined && other === undefined) return chosen.read()
  const choices: string[] = []
  for (const { region, read } of regions) {
    const { names, savedMs } = (await read()).description
    choices.push(`${region} (${names.region}, saved ${new Date(savedMs).toISOString()})`)
  }
  throw new UserError(`choose a region with --id, the part that all its endpoint names share: ${choices.join(', ')}`)
}
