/** Single PostgreSQL instances as the sides of a migration, and a client that writes meanwhile. */

import assert from 'node:assert/strict'
import type pg from 'pg'
import type { Channel, LocalServer, StepContext } from '../../../src/engine/interface/migration.ts'
import { POSTGRES_CLUSTER_MIGRATION as migration } from '../../../src/engine/postgres/migration/follow/cluster-migration.ts'
import { POSTGRES_FOLLOWER } from '../../../src/engine/postgres/migration/follow/follower.ts'
import { detachSubscriptions } from '../../../src/engine/postgres/process/detach-subscriptions.ts'
import { WriteGuard } from '../../../src/engine/postgres/write-guard/write-guard.ts'
import { replicationName } from '../../../src/system/crypto/certificates.ts'
import { Ledger, pgSession } from '../../robustness/ledger.ts'
import { authority, engineHome, MASTER, PostgresInstance, VOLUME } from '../engines/postgres-instance.ts'
import { until } from '../harness/waiting.ts'

export const CONTEXT: StepContext = { signal: new AbortController().signal, onProgress: () => {} }

const PASSWORD = String.raw`secret:of'the\channel`
const PARAMETERS = { wal_level: 'logical', wal_retrieve_retry_interval: '200ms', max_prepared_transactions: '2' }

export const localServer = ({ place, configuration, masterPassword }: PostgresInstance): LocalServer => ({
  home: engineHome,
  version: place.binaries.version.name,
  runFolder: place.folders.run,
  host: configuration.address,
  port: configuration.port,
  account: place.account,
  master: { name: MASTER, password: masterPassword },
})

/** Makes this and all later starts use settings for logical replication. */
async function startLogical(instance: PostgresInstance): Promise<void> {
  Object.assign(instance.configuration.parameters, PARAMETERS)
  await instance.engine.start(instance.configuration)
}

export async function runningLogical(...options: Parameters<typeof PostgresInstance.empty>): Promise<PostgresInstance> {
  const instance = await PostgresInstance.empty(...options)
  await instance.create()
  await startLogical(instance)
  await instance.ensureUsers()
  return instance
}

export async function guardOf({ place, configuration }: PostgresInstance): Promise<WriteGuard> {
  const guard = new WriteGuard(
    { folder: place.folders.run, port: configuration.port },
    place.dataDirectory,
    place.account,
  )
  await guard.load()
  return guard
}

export async function crash(instance: PostgresInstance): Promise<void> {
  await instance.engine.kill()
  await startLogical(instance)
}

export async function lead(instance: PostgresInstance, id: string): Promise<Channel> {
  const { host, port } = localServer(instance)
  const { user } = await migration.lead(localServer(instance), id, PASSWORD)
  const source = { host, port, user, password: PASSWORD, database: null, authority: authority.certificate }
  return { id, isManaged: true, source: { ...source, tls: 'verify-full', certificateName: replicationName(VOLUME) } }
}

export async function detachedCopy(original: PostgresInstance): Promise<PostgresInstance> {
  const copy = await PostgresInstance.copyOf(original)
  Object.assign(copy.configuration.parameters, original.configuration.parameters)
  const { account, folders, dataDirectory } = copy.place
  await detachSubscriptions(
    copy.engine,
    copy.configuration,
    {
      origin: { is: 'copy', id: copy.folder },
      account,
      paths: { ...folders, data: dataDirectory, temporary: '', instance: copy.folder },
    },
    () => import('../../../src/engine/postgres/migration/follow/inherited-channels.ts'),
  )
  await startLogical(copy)
  return copy
}

export const untilFollowing = (target: LocalServer, channel: Channel): Promise<boolean> =>
  until('the target follows', async () => {
    const state = await POSTGRES_FOLLOWER.observe(target, channel)
    assert.ok(state.is === 'following' || state.is === 'interrupted', JSON.stringify(state))
    return state.is === 'following'
  })

/** The table has no key, so that a commit that is applied twice shows. */
export const ENTRIES = `
CREATE TABLE public.entries (id serial, entry int DEFAULT 0, at timestamptz DEFAULT now(), amount float8 DEFAULT random());
ALTER TABLE public.entries REPLICA IDENTITY FULL`

export const writeEntries = (connect: () => Promise<pg.Client>): Ledger =>
  new Ledger(async () => pgSession(await connect()), { table: 'public.entries', column: 'entry', pauseMs: 5 }).run()
