import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import { MemoryRootKey } from '../../../test/support/fakes/memory-root-key.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { putTags, tagsOf } from '../../records/resources/tags.ts'
import { alias, type KeyRecord, materialsOf, putKey } from './key-records.ts'
import { KeyService } from './key-service.ts'

const folder = mkdtempSync(join(tmpdir(), 'borealis-keys-'))
after(() => rmSync(folder, { recursive: true }))
let files = 0
const DAY_MS = 86_400_000
const HELLO = Buffer.from('hello')

function open(path = join(folder, `${++files}.sqlite`), rootKey = new MemoryRootKey()) {
  const store = ControlStore.open(path)
  createControlTables(store.database)
  const clock = { nowMs: Date.now() }
  const scope = { region: 'local-1', account: '123456789012' }
  const keys = new KeyService({ scope, store, rootKey, now: () => clock.nowMs })
  const create = (): Promise<KeyRecord> => keys.create({ description: '', policy: '{}' }, (key) => key)
  return { path, store, rootKey, clock, keys, create }
}

describe('keys', () => {
  it('decrypt what they encrypted, with the same context in any order', async () => {
    const { keys, create } = open()
    const message = await keys.encrypt(await create(), HELLO, { a: '1', b: '2' })
    assert.deepEqual(await keys.decrypt(message, { b: '2', a: '1' }), HELLO)
    for (const context of [{}, { a: '1' }, { a: '2', b: '1' }, { a: '1', b: '2', c: '' }])
      await assert.rejects(keys.decrypt(message, context), { code: 'InvalidCiphertextException' })
  })

  it('bind each message to its key and material', async () => {
    const { keys, create } = open()
    const [one, two] = [await create(), await create()]
    const [message, other] = [await keys.encrypt(one, HELLO, {}), await keys.encrypt(two, HELLO, {})]
    const mixed = Buffer.concat([other.subarray(0, 21), message.subarray(21)])
    await assert.rejects(keys.decrypt(mixed, {}), { code: 'InvalidCiphertextException' })
    await keys.rotate(one.id, 'ON_DEMAND')
    const later = Buffer.from(message)
    later.writeUInt32BE(2, 17)
    await assert.rejects(keys.decrypt(later, {}), { code: 'InvalidCiphertextException' })
    later.writeUInt32BE(3, 17)
    await assert.rejects(keys.decrypt(later, {}), { code: 'InvalidCiphertextException' })
  })

  it('still decrypt earlier messages after a rotation, which happens when it is due', async () => {
    const { keys, create, clock } = open()
    const key = await create()
    const message = await keys.encrypt(key, HELLO, {})
    putKey(keys.database, { ...key, rotation: { periodDays: 90, nextMs: clock.nowMs + 90 * DAY_MS } })
    await keys.runSchedule()
    assert.equal(keys.key(key.id).generation, 1)
    clock.nowMs += 90 * DAY_MS
    await keys.runSchedule()
    await keys.runSchedule()
    const rotated = keys.key(key.id)
    assert.deepEqual([rotated.generation, rotated.rotation?.nextMs], [2, clock.nowMs + 90 * DAY_MS])
    assert.equal((await keys.encrypt(rotated, HELLO, {})).readUInt32BE(17), 2)
    assert.deepEqual(await keys.decrypt(message, {}), HELLO)
  })

  it('are destroyed when their deletion is due, in all files', async () => {
    const { keys, create, clock, store, path } = open()
    const key = await create()
    const message = await keys.encrypt(key, HELLO, {})
    const [material] = materialsOf(keys.database, key.id)
    const sealed = Buffer.from(material?.sealed ?? [])
    const isStored = () => [path, `${path}-wal`].some((file) => readFileSync(file).includes(sealed))
    putTags(keys.database, keys.keyArn(key), [{ key: 'a', value: 'b' }])
    putKey(keys.database, { ...key, state: { is: 'PendingDeletion', deletionMs: clock.nowMs + 7 * DAY_MS } })
    await assert.rejects(keys.decrypt(message, {}), { code: 'KMSInvalidStateException' })
    await keys.runSchedule()
    assert.ok(isStored())
    clock.nowMs += 7 * DAY_MS
    await assert.rejects(keys.decrypt(message, {}), { code: 'NotFoundException' })
    await keys.runSchedule()
    assert.ok(!isStored())
    assert.deepEqual(tagsOf(keys.database, keys.keyArn(key)), [])
    store.close()
  })

  it('cannot be used without the root key, and can again when it is back', async () => {
    const { keys, create, rootKey } = open()
    await keys.check()
    const message = await keys.encrypt(await create(), HELLO, {})
    const giveBack = rootKey.remove()
    await assert.rejects(keys.decrypt(message, {}), { code: 'KeyUnavailableException' })
    await assert.rejects(keys.check(), { code: 'KeyUnavailableException' })
    giveBack()
    assert.deepEqual(await keys.decrypt(message, {}), HELLO)
  })

  it('are kept in the database, but refuse another root key', async () => {
    const { keys, create, store, path, rootKey } = open()
    const message = await keys.encrypt(await create(), HELLO, {})
    store.close()
    const again = open(path, rootKey)
    assert.deepEqual(await again.keys.decrypt(message, {}), HELLO)
    again.store.close()
    const other = open(path)
    await assert.rejects(other.keys.decrypt(message, {}), { message: /not the one that encrypts the keys/ })
    other.store.close()
  })

  it('of services are created at their first use, once', async () => {
    const { keys } = open()
    const found = await Promise.all([keys.find('alias/aws/rds'), keys.find('alias/aws/rds')])
    assert.equal(found[0]?.id, found[1]?.id)
    assert.equal(alias(keys.database, 'alias/aws/rds')?.key, found[0]?.id)
    await assert.rejects(keys.find('alias/aws/other'), { code: 'NotFoundException' })
  })
})

describe('a database of an earlier version', () => {
  it('gets the tables of keys, and keeps its records', async () => {
    const { store, path, keys } = open()
    for (const table of ['kms_root', 'kms_grant', 'kms_alias', 'kms_material', 'kms_key'])
      store.database.exec(`DROP TABLE ${table}`)
    putTags(keys.database, 'arn:demo', [{ key: 'a', value: 'b' }])
    assert.throws(() => keys.key('x'), /no such table/)
    store.close()
    const now = open(path)
    const message = await now.keys.encrypt(await now.create(), HELLO, {})
    assert.deepEqual(await now.keys.decrypt(message, {}), HELLO)
    assert.deepEqual(tagsOf(now.keys.database, 'arn:demo'), [{ key: 'a', value: 'b' }])
    now.store.close()
  })
})
