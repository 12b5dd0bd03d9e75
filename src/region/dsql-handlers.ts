/** The commands on DSQL clusters that AWS's API does not have: snapshots, restores and logs. Loaded at the first of them. */
import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { RegionControl } from '../control/region-control.ts'
import type { InstanceHosts } from '../host/interface/host-agent.ts'
import { type DsqlCluster, isDsql } from '../records/clusters/cluster-records.ts'
import { NO_MASTER_USER } from '../records/clusters/dsql-records.ts'
import { UserError } from '../system/user-error.ts'
import type { DsqlCommandTypes } from './dsql-messages.ts'

interface Sources {
  readonly control: RegionControl
  readonly hosts: InstanceHosts
}

type Argument<C extends keyof DsqlCommandTypes> = DsqlCommandTypes[C]['argument']

/** Enough for a restart of the base. */
const CATCH_UP_MS_MAX = 60_000
const CHECK_MS = 100
/** The end of each log that is shown. */
const LOG_BYTES = 64 << 10

function findCluster({ control }: Sources, identifier: string): DsqlCluster {
  const cluster = control.store.cluster(identifier)
  if (cluster !== undefined && isDsql(cluster)) return cluster
  throw new UserError(`there is no DSQL cluster ${identifier}: see borealis dsql list`)
}

/** The running `catchUp` of each base, which reports only its last one. */
const catchUps = new Map<string, Promise<void>>()

/** Resolves when the volume of the base has every transaction that was committed before the call. */
async function catchUp({ hosts }: Sources, base: string): Promise<void> {
  const id = randomUUID()
  for (const lateMs = performance.now() + CATCH_UP_MS_MAX; performance.now() < lateMs; await pause(CHECK_MS)) {
    if (hosts.seen().get(base)?.report?.dsql?.caughtUp === id) return
    // Repeated, as the base may be restarted meanwhile.
    hosts.tell(base, { do: 'catch-up', id })
  }
  throw new UserError(`${base} has not applied the journal within ${CATCH_UP_MS_MAX / 1000} s: see borealis status`)
}

export async function createSnapshot(
  sources: Sources,
  { identifier, name, isAsIs }: Argument<'dsqlSnapshot'>,
): Promise<null> {
  const { writer, hasData, stage, keyProblem } = findCluster(sources, identifier)
  if (keyProblem !== undefined) throw new UserError(`${identifier} cannot be decrypted: ${keyProblem.reason}`)
  if (writer === null || !hasData || stage !== 'live') throw new UserError(`the cluster ${identifier} is not active`)
  if (!isAsIs) {
    const own = Promise.allSettled([catchUps.get(writer)]).then(() => catchUp(sources, writer))
    catchUps.set(writer, own)
    await own.finally(() => catchUps.get(writer) === own && catchUps.delete(writer))
  }
  sources.control.snapshots.request(name, identifier)
  await sources.control.snapshots.fixed(name)
  return null
}

/** The new cluster belongs to the account of the snapshot. @returns its identifier */
export async function restoreSnapshot({ control }: Sources, request: Argument<'dsqlRestore'>): Promise<string> {
  const { snapshot, processors, kmsKey, deletionProtection } = request
  const { id, store, cluster, account } = control.snapshots.available(snapshot)
  if (cluster.masterUser !== NO_MASTER_USER)
    throw new UserError(`${snapshot} is not a snapshot of a DSQL cluster: use borealis snapshot restore`)
  const { plane } = control.accounts.of(account)
  const dsql = await plane.dsql()
  const preparation = await dsql.prepare()
  const storageKey = await plane.security.storageKeys.generate(kmsKey)
  // It may have been deleted meanwhile.
  control.snapshots.available(snapshot)
  const restoredFrom = { snapshot, id, store, foreign: null }
  const tags = Object.entries(request.tags).map(([key, value]) => ({ key, value }))
  const spec = { tags, processors, deletionProtection, storageKey, hasOwnKey: kmsKey !== null, restoredFrom }
  return dsql.create(spec, preparation).name
}

/** Returns the end of the newest log file of each database server. */
export async function readLogs(sources: Sources, { identifier }: Argument<'dsqlLogs'>) {
  const { control, hosts } = sources
  const instances = control.store.instancesOf(findCluster(sources, identifier).name)
  const read = async (instance: string): Promise<string> => {
    const file = (await hosts.logFiles(instance)).toSorted((a, b) => a.writtenMs - b.writtenMs).at(-1)
    if (file === undefined) return ''
    const offset = Math.max(file.bytes - LOG_BYTES, 0)
    const text = Buffer.from((await hosts.readLogFile(instance, file.name, offset, LOG_BYTES)) ?? []).toString()
    return offset === 0 ? text : text.slice(text.indexOf('\n') + 1)
  }
  const unread = (): string => 'its host does not answer'
  return Promise.all(instances.map(async ({ name }) => ({ instance: name, text: await read(name).catch(unread) })))
}
