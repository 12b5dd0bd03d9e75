import assert from 'node:assert/strict'
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import { clusterRecord } from '../../../test/support/fakes/cluster-records.ts'
import { MemoryRootKey } from '../../../test/support/fakes/memory-root-key.ts'
import { archiveRecords, createArchiveTable, putArchiveRecord } from '../../jobs/snapshots/archive-records.ts'
import { recoveryKey } from '../../jobs/snapshots/backup-stores.ts'
import { putSnapshotRecord, type SnapshotRecord, snapshotRecords } from '../../jobs/snapshots/snapshot-records.ts'
import { accessKeys, accountDatabase, accountId, createAccessKey } from '../../records/accounts/account.ts'
import { addMemberAccount, createMemberTable } from '../../records/accounts/member-accounts.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { hasSealedSecrets, requireSecret } from '../../records/sealing/secret-texts.ts'
import { putUserKey, userKey } from '../../services/iam/identity-records.ts'
import { createSession, readSession } from '../../services/iam/session-tokens.ts'
import { RegionDataKeys } from '../../services/keys/data-keys.ts'
import { KeyService } from '../../services/keys/key-service.ts'
import { rewriteDatabase, unlockSecrets } from './secrets-key.ts'

const PASSWORDS = ['Cluster-Secret', 'Snapshot-Secret', 'Archive-Secret', 'Foreign-Recovery-Key', 'User-Key-Secret']
const [CLUSTER = '', SNAPSHOT = '', ARCHIVE = '', FOREIGN = '', USER_KEY = ''] = PASSWORDS

const MEMBER = '111122223333'

const of = (name: string, masterPassword: string) => ({ ...clusterRecord({ name, masterPassword }), hasData: true })

describe('secrets in the control plane’s database', () => {
  let folder: string
  let path: string
  let store: ControlStore
  const rootKey = new MemoryRootKey()
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-secrets-'))
    path = join(folder, 'control.sqlite')
    store = ControlStore.open(path)
    createControlTables(store.database)
    createMemberTable(store.database)
  })
  afterEach(() => {
    store.close()
    rmSync(folder, { recursive: true })
  })

  const unlock = (opened = store): Promise<void> => {
    const scope = { region: 'eu-central-1', account: accountId(opened.database) }
    return unlockSecrets(opened, new RegionDataKeys(new KeyService({ scope, store: opened, rootKey })))
  }

  /** Fills the database as an earlier version has left it. @returns all secrets */
  function fill(): string[] {
    const { database } = store
    createArchiveTable(database)
    const foreign = { region: 'other', key: FOREIGN }
    store.putCluster({ ...of('demo', 'Deleted-Secret') })
    store.putCluster({
      ...of('demo', CLUSTER),
      restoredFrom: { snapshot: 'one', id: 'one', store: 'home', foreign },
    })
    const snapshot = { id: 'one', name: 'one', cluster: of('demo', SNAPSHOT), copyOf: { id: 'x', name: 'x', foreign } }
    putSnapshotRecord(database, snapshot as unknown as SnapshotRecord)
    putArchiveRecord(database, { volume: 1, store: 'home', cluster: of('demo', ARCHIVE) } as never)
    addMemberAccount(database, { id: MEMBER, name: 'test', createdMs: 0 })
    createAccessKey(accountDatabase(database, MEMBER), 0)
    putUserKey(accountDatabase(database, undefined), {
      id: 'AKIAUSER',
      user: 'ann',
      secret: USER_KEY,
      isActive: true,
      createdMs: 0,
    })
    const sessionKey = database.prepare('SELECT hex(key) AS key FROM iam_session_key').get()?.key
    return [
      ...PASSWORDS,
      'Deleted-Secret',
      recoveryKey(database),
      accessKeys(accountDatabase(database, undefined))[0]?.secret ?? '',
      accessKeys(accountDatabase(database, MEMBER))[0]?.secret ?? '',
      `${sessionKey}`,
    ]
  }

  const secretsOf = ({ database } = store): unknown => [
    store.cluster('demo')?.masterPassword,
    store.cluster('demo')?.restoredFrom?.foreign?.key,
    snapshotRecords(database).map(({ cluster, copyOf }) => [cluster.masterPassword, copyOf?.foreign?.key]),
    archiveRecords(database).map(({ cluster }) => cluster.masterPassword),
    userKey(accountDatabase(database, undefined), 'AKIAUSER')?.secret,
    recoveryKey(database),
    accessKeys(accountDatabase(database, undefined)),
    accessKeys(accountDatabase(database, MEMBER)),
  ]

  /** Returns the secrets that a copy of the files reveals. */
  const found = (secrets: readonly string[]): string[] =>
    ['', '-wal', '-shm'].flatMap((end) => {
      const content = existsSync(path + end) ? readFileSync(path + end) : Buffer.alloc(0)
      const forms = (secret: string) =>
        [Buffer.from(secret), Buffer.from(secret, 'hex')].filter(({ length }) => length > 9)
      return secrets.filter((secret) => forms(secret).some((bytes) => content.includes(bytes)))
    })

  it('are encrypted in a database of an earlier version, and nothing of them remains in its files', async () => {
    const { token } = createSession(accountDatabase(store.database, undefined), {
      of: 'root',
      name: '',
      id: '',
      issuedMs: 0,
      expiresMs: 1,
    })
    const secrets = fill()
    assert.deepEqual([...new Set(found(secrets))].sort(), [...secrets].sort(), 'the search finds them')
    const before = secretsOf()
    await unlock()
    assert.deepEqual(found(secrets), [])
    assert.deepEqual(secretsOf(), before)
    assert.ok(readSession(accountDatabase(store.database, undefined), token))
    store.putCluster(of('demo', 'Later-Secret'))
    assert.deepEqual(found([...secrets, 'Later-Secret']), [])
  })

  it('are locked until their key can be used, and records can be changed meanwhile', async () => {
    fill()
    const before = secretsOf()
    await unlock()
    store.close()
    store = ControlStore.open(path)
    const restore = rootKey.remove()
    try {
      await assert.rejects(unlock(), { code: 'KeyUnavailableException' })
      assert.throws(() => accessKeys(accountDatabase(store.database, undefined)), { code: 'KeyUnavailableException' })
      assert.throws(() => recoveryKey(store.database), { code: 'KeyUnavailableException' })
      assert.throws(() => store.putCluster(of('other', 'New-Secret')), { code: 'KeyUnavailableException' })
      const demo = store.cluster('demo') ?? assert.fail('no cluster')
      assert.throws(() => requireSecret(demo.masterPassword), { code: 'KeyUnavailableException' })
      store.putCluster({ ...demo, term: 7 })
      for (const each of snapshotRecords(store.database)) putSnapshotRecord(store.database, each)
    } finally {
      restore()
    }
    await unlock()
    assert.deepEqual([store.cluster('demo')?.term, secretsOf()], [7, before])
  })

  it('remain in plain text, and are encrypted later, if KMS cannot be used at the first start', async () => {
    const secrets = fill()
    const before = secretsOf()
    const restore = rootKey.remove()
    await assert.rejects(unlock(), { code: 'KeyUnavailableException' })
    assert.deepEqual([hasSealedSecrets(store.database), secretsOf()], [false, before])
    restore()
    await unlock()
    assert.deepEqual(found(secrets), [])
    assert.deepEqual(secretsOf(), before)
  })

  it('are converted completely after a crash between any two steps', async () => {
    const secrets = fill()
    const before = secretsOf()
    // A reader prevents that the log is emptied, as if the process was killed before that.
    const reader = new DatabaseSync(path)
    reader.exec('BEGIN')
    reader.prepare('SELECT count(*) FROM cluster').get()
    await unlock()
    assert.notDeepEqual(found(secrets), [])
    const crashed = join(folder, 'crashed.sqlite')
    for (const end of ['', '-wal']) copyFileSync(path + end, crashed + end)
    reader.close()
    store.close()
    path = crashed
    store = ControlStore.open(path)
    await unlock()
    assert.deepEqual(found(secrets), [])
    assert.deepEqual(secretsOf(), before)
    assert.equal(rewriteDatabase(store.database), true)
  })
})
