/**
 * The region's records in its backup store. Each object is a complete copy:
 *
 *     records/REGION/GENERATION-TOKEN-NUMBER-KEYID
 *
 * Names begin with the claim of the store's owner, so a copy that a replaced region writes late never counts as the newest.
 *
 * The key is derived from the root key. The recovery key would not do: regions that follow the store have it, and the records
 * hold the keys of the CA and all secrets.
 */
import { createHmac, hkdfSync } from 'node:crypto'
import type { ObjectStore } from '../../backup/stores/object-store.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import type { EndpointNamespace } from '../../gateway/endpoint-name.ts'
import type { SettingHashes } from '../../host/peers/shared-settings.ts'
import type { CopyCount } from '../../protocol/group.ts'
import { KEY_BYTES, seal, unseal } from '../../system/crypto/sealing.ts'
import { packImage, type StateImage, unpackImage } from '../managers/state-image.ts'

const FOLDER = 'records/'
const NAME = /^records\/([a-z0-9]+)\/\d{10}-[a-z0-9]+-\d{10}-([0-9a-f]{16})$/
const FORMAT = 1
/** The newest copy, and two in case it is damaged. */
export const COPIES_KEPT = 3

/** The state of a region beside its database and its CA. */
export interface RegionDescription {
  readonly savedMs: number
  readonly names: EndpointNamespace
  /** The backup store, as the records name it. */
  readonly store: string
  readonly copies: CopyCount
  readonly settings: SettingHashes
}

export interface RegionRecords {
  readonly description: RegionDescription
  readonly image: StateImage
}

export class RecordsKey {
  /** Tells a wrong key from a damaged object. It differs between regions that share a root key. */
  readonly id: string
  readonly #key: Uint8Array

  /** @param region the unique part of its endpoint names */
  constructor(rootKey: Uint8Array, region: string) {
    this.#key = Buffer.from(hkdfSync('sha256', rootKey, region, 'borealis region records', KEY_BYTES))
    this.id = createHmac('sha256', this.#key).update('borealis key id').digest('hex').slice(0, 16)
  }

  /** @param name is authenticated, so that a store cannot pass an old copy off as a new one */
  async seal(name: string, { description, image }: RegionRecords): Promise<Uint8Array> {
    const head = Buffer.from(`${JSON.stringify({ format: FORMAT, ...description })}\n`)
    return seal(this.#key, Buffer.concat([head, ...(await packImage(image))]), Buffer.from(name))
  }

  /** @throws StoreError `Corrupt`; `WrongKey` for the format of a newer version */
  async open(name: string, sealed: Uint8Array): Promise<RegionRecords> {
    const bytes = unseal(this.#key, sealed, Buffer.from(name))
    if (bytes === undefined) throw new StoreError('Corrupt', `${name} is damaged`)
    const lineEnd = bytes.indexOf('\n')
    // The object is authenticated, so a region has written this.
    const { format, ...description } = JSON.parse(bytes.toString('utf8', 0, lineEnd))
    if (format !== FORMAT)
      throw new StoreError('WrongKey', `${name} has format ${format}: restore it with a newer version of Borealis`)
    return { description, image: await unpackImage([bytes.subarray(lineEnd + 1)]) }
  }
}

/** Stores a copy, and deletes old ones. @param version the owner's claim, and a number that it never uses again */
export async function writeRecords(
  store: ObjectStore,
  key: RecordsKey,
  version: { readonly claim: string; readonly number: number },
  records: RegionRecords,
): Promise<void> {
  const folder = `${FOLDER}${records.description.names.hash}/`
  const name = `${folder}${version.claim}-${`${version.number}`.padStart(10, '0')}-${key.id}`
  await store.create(name, await key.seal(name, records))
  // Later names belong to a region that has replaced this one. Invalid ones are left from interrupted writes.
  const earlier = (await Array.fromAsync(store.list(folder))).filter((each) => each < name).sort()
  const kept = earlier.filter((each) => NAME.test(each)).slice(1 - COPIES_KEPT)
  const surplus = earlier.filter((each) => !kept.includes(each))
  if (surplus.length > 0) await store.delete(surplus)
}

export interface StoredCopy {
  readonly name: string
  readonly region: string
  readonly keyId: string
}

/** The copies of all regions, newest first within each. Needs no key. */
export async function listRecords(store: ObjectStore): Promise<StoredCopy[]> {
  const names = (await Array.fromAsync(store.list(FOLDER))).sort().reverse()
  return names.flatMap((name) => {
    const [, region, keyId] = NAME.exec(name) ?? []
    return region === undefined || keyId === undefined ? [] : [{ name, region, keyId }]
  })
}
