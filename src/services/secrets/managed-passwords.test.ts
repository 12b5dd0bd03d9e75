import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import { clusterRecord } from '../../../test/support/fakes/cluster-records.ts'
import { MemoryRootKey } from '../../../test/support/fakes/memory-root-key.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { SecurityServices } from '../security-services.ts'
import type { ChangeState, PasswordOwners } from './managed-passwords.ts'

const ID = clusterRecord().resourceId

/** One cluster, whose engine can be slow to change its password. */
class Owner implements PasswordOwners {
  exists = true
  isWaiting = false
  recorded = ''

  login() {
    return this.exists ? { user: 'postgres', password: this.recorded } : undefined
  }

  keepsPrevious(): boolean {
    return true
  }

  change(): ChangeState {
    return this.isWaiting ? 'sent' : 'done'
  }

  record(_: string, password: string): void {
    this.recorded = password
  }
}

/** A cluster with a managed password. */
async function open() {
  const store = ControlStore.open(':memory:')
  createControlTables(store.database)
  const owners = new Owner()
  const options = { scope: { region: 'local-1', account: '123456789012' }, store, rootKey: new MemoryRootKey() }
  const start = () => new SecurityServices(options, owners)
  const { passwords, secrets } = start()
  passwords.manage(ID, await passwords.prepare('postgres', null), true)
  const secret = passwords.of(ID) ?? assert.fail('there is no secret')
  const current = async (): Promise<unknown> =>
    JSON.parse((await secrets.read(secrets.version(secret, { stage: 'AWSCURRENT' }))).toString()).password
  const statusOf = () => passwords.statusOf(ID)?.status
  return { owners, start, passwords, secret, current, statusOf }
}

describe('the rotation of a password', () => {
  it('is completed by the next region with the same password, if one is killed', async () => {
    const { owners, start, passwords, secret, current, statusOf } = await open()
    const before = await current()
    owners.isWaiting = true
    const version = await passwords.rotate(secret)
    await passwords.stop()
    assert.deepEqual([statusOf(), await current()], ['rotating', before])
    owners.isWaiting = false
    const next = start()
    await next.passwords.runSchedule()
    await until('the password is rotated', () => statusOf() === 'active')
    assert.equal(next.secrets.version(secret, { stage: 'AWSCURRENT' }).id, version)
    assert.equal(owners.recorded, await current())
    assert.notEqual(await current(), before)
  })

  it('happens once, if it is requested repeatedly', async () => {
    const { owners, passwords, secret, statusOf } = await open()
    owners.isWaiting = true
    const versions = await Promise.all([passwords.rotate(secret), passwords.rotate(secret)])
    assert.equal(versions[0], versions[1])
    assert.equal(await passwords.rotate(secret), versions[0])
    owners.isWaiting = false
    await until('the password is rotated', () => statusOf() === 'active')
  })

  it('ends with the cluster, whose secret is deleted', async () => {
    const { owners, passwords, secret } = await open()
    owners.isWaiting = true
    await passwords.rotate(secret)
    owners.exists = false
    await until('the secret is deleted', async () => {
      await passwords.runSchedule()
      return passwords.of(ID) === undefined
    })
  })
})
