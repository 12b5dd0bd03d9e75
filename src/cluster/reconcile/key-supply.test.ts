import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import {
  clusterRecord,
  instanceRecord,
  observationOf,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import { MemoryRootKey } from '../../../test/support/fakes/memory-root-key.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import { volumeKeyId } from '../../protocol/volume-key.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import type { NewStorageKey } from '../../records/clusters/descriptions.ts'
import { eventsBetween } from '../../records/events/event-log.ts'
import { KeyError } from '../../records/sealing/key-error.ts'
import { RegionDataKeys } from '../../services/keys/data-keys.ts'
import { type KeyRecord, putKey } from '../../services/keys/key-records.ts'
import { KeyService } from '../../services/keys/key-service.ts'
import { StorageKeys } from '../../services/keys/storage-keys.ts'
import { clusterStatus } from '../resource-descriptions.ts'
import { KeySupply } from './key-supply.ts'

/** A region with one encrypted cluster, whose KMS key belongs to the user. */
class Region implements Disposable {
  readonly store = ControlStore.open(':memory:')
  readonly rootKey = new MemoryRootKey()
  readonly kms: KeyService
  readonly storageKeys: StorageKeys
  /** The keys that the storage nodes have. */
  given: Readonly<Record<string, string>> = {}
  seen: readonly ObservedInstance[] = []
  readonly #scope = { region: 'local-1', account: '123456789012' }
  supply: KeySupply

  constructor() {
    createControlTables(this.store.database)
    this.kms = new KeyService({ scope: this.#scope, store: this.store, rootKey: this.rootKey })
    this.storageKeys = new StorageKeys(new RegionDataKeys(this.kms))
    this.supply = this.restart()
  }

  /** Data keys in memory are gone, in storage nodes too. */
  restart(): KeySupply {
    this.given = {}
    this.supply = new KeySupply({
      ...{ ...this.#scope, store: this.store, storageKeys: this.storageKeys, onDecision: () => {} },
      hosts: { machines: () => [] },
      observer: { observe: () => observationOf(this.seen) },
      giveKeys: async (keys) => {
        this.given = keys
      },
    })
    return this.supply
  }

  newKmsKey(): Promise<KeyRecord> {
    return this.kms.create({ description: '', policy: this.kms.defaultPolicy() }, (key) => key)
  }

  addCluster(name: string, { resourceId, key }: NewStorageKey): void {
    this.store.putCluster(clusterRecord({ name, resourceId, storageKey: key, writer: `${name}-1` }))
    this.store.putInstance(instanceRecord(`${name}-1`, { cluster: name }))
  }

  setState(key: KeyRecord, is: 'Enabled' | 'Disabled'): void {
    putKey(this.kms.database, { ...key, state: { is } })
  }

  status(name: string): string {
    const cluster = this.store.cluster(name)
    return cluster ? clusterStatus(cluster, this.store.instancesOf(name), observationOf(this.seen)) : 'deleted'
  }

  get ids(): string[] {
    return Object.keys(this.given)
  }

  [Symbol.dispose](): void {
    this.store.close()
  }
}

const RECOVERABLE = 'inaccessible-encryption-credentials-recoverable'

describe('data keys of clusters', () => {
  it('are given to storage nodes before a volume is created, and after a restart', async () => {
    using region = new Region()
    const made = await region.storageKeys.generate(null)
    region.addCluster('demo', made)
    const cluster = region.store.cluster('demo')
    assert(cluster !== undefined)
    await region.supply.provide(cluster)
    const { [made.key.id]: key = '' } = region.given
    assert.equal(volumeKeyId(Buffer.from(key, 'base64')), made.key.id)
    const stored = JSON.stringify(region.store.database.prepare('SELECT * FROM cluster').all())
    assert(stored.includes(made.key.encrypted) && !stored.includes(key))
    await region.restart().check()
    assert.deepEqual(region.given, { [made.key.id]: key })
  })

  it('stop a cluster when its KMS key is disabled, and start it when that is enabled', async () => {
    using region = new Region()
    const kmsKey = await region.newKmsKey()
    const made = await region.storageKeys.generate(kmsKey.id)
    region.addCluster('demo', made)
    region.seen = [seenInstance(reportOf('demo-1', { role: 'writer' }))]
    await region.supply.check()
    assert.equal(region.status('demo'), 'available')
    region.setState(kmsKey, 'Disabled')
    await region.supply.check()
    assert.equal(region.status('demo'), RECOVERABLE)
    // Its last checkpoint needs the data key.
    assert.deepEqual(region.ids, [made.key.id])
    region.seen = []
    await region.supply.check()
    assert.deepEqual(region.ids, [])
    region.setState(kmsKey, 'Enabled')
    await region.supply.check()
    assert.equal(region.status('demo'), 'starting')
    assert.deepEqual(region.ids, [made.key.id])
    assert.equal(region.store.instance('demo-1')?.run, 2)
    const told = eventsBetween(region.kms.database, 0, Date.now() + 1).map(({ id }) => id)
    assert.deepEqual(told, ['BOREALIS-EVENT-0012', 'BOREALIS-EVENT-0014'])
  })

  it('continue to be used while the root key is missing, until the region restarts', async () => {
    using region = new Region()
    region.addCluster('demo', await region.storageKeys.generate(null))
    await region.supply.check()
    const giveBack = region.rootKey.remove()
    await region.supply.check()
    assert.equal(region.status('demo'), 'available')
    await region.restart().check()
    assert.deepEqual([region.status('demo'), region.ids], [RECOVERABLE, []])
    giveBack()
    await region.supply.check()
    assert.deepEqual([region.status('demo'), region.ids.length], ['starting', 1])
  })

  it('are shared with clones, which stay usable when the key of their source is deleted', async () => {
    using region = new Region()
    const kmsKey = await region.newKmsKey()
    const made = await region.storageKeys.generate(kmsKey.id)
    region.addCluster('demo', made)
    const copied = await region.storageKeys.copy({ resourceId: made.resourceId, storageKey: made.key }, 'alias/aws/rds')
    assert(copied !== null)
    region.addCluster('copy', copied)
    putKey(region.kms.database, { ...kmsKey, state: { is: 'PendingDeletion', deletionMs: 1 } })
    await region.kms.runSchedule()
    await region.restart().check()
    assert.deepEqual(
      [region.status('demo'), region.status('copy')],
      ['inaccessible-encryption-credentials', 'available'],
    )
    assert.deepEqual(region.ids, [made.key.id])
  })

  it('do not delay others when their KMS does not answer at the start', async () => {
    using region = new Region()
    region.addCluster('demo', await region.storageKeys.generate(null))
    region.addCluster('slow', await region.storageKeys.generate(null))
    const { storageKeys } = region
    const decrypt = storageKeys.decrypt.bind(storageKeys)
    const slow = region.store.cluster('slow')?.resourceId
    let answer = (): void => {}
    const answered = new Promise<void>((resolve) => {
      answer = resolve
    })
    storageKeys.decrypt = async (owner) => {
      if (owner.resourceId === slow) await answered
      return decrypt(owner)
    }
    // The timer of the limit does not keep a process running.
    using _ = setInterval(() => {}, 1000)
    await region.supply.check(10)
    assert.deepEqual([region.status('demo'), region.status('slow')], ['available', RECOVERABLE])
    answer()
    for (let i = 0; i < 100 && region.status('slow') === RECOVERABLE; i++) await new Promise(setImmediate)
    assert.equal(region.status('slow'), 'starting')
  })

  it('are refused for a new volume when the KMS key cannot be used', async () => {
    using region = new Region()
    const kmsKey = await region.newKmsKey()
    region.addCluster('demo', await region.storageKeys.generate(kmsKey.id))
    region.setState(kmsKey, 'Disabled')
    const cluster = region.store.cluster('demo')
    assert(cluster !== undefined)
    await assert.rejects(region.supply.provide(cluster), KeyError)
    assert.deepEqual(region.given, {})
  })
})
