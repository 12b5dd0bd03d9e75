/** `borealis dsql`: creates, scales, restores and deletes DSQL clusters, and connects to them. */
import type { DSQL } from '@aws-sdk/client-dsql'
import { UNAPPLIED_TABLE } from '../../dsql/interface/sql-text.ts'
import { ADMIN_ROLE, LIMITS } from '../../dsql/rules/limits.ts'
import { DEFAULT_ENGINE } from '../../engine/engines.ts'
import { literal } from '../../engine/postgres/sql/quoting.ts'
import type { Home } from '../../host/home/home.ts'
import { ENGINE_MAJOR, PROCESSORS_MAX, PROCESSORS_MIN, PROCESSORS_TAG } from '../../records/clusters/dsql-records.ts'
import { CLUSTER_NAME_RULE, isClusterName } from '../../records/names/cluster-name.ts'
import { ask } from '../../region/commands/control-socket.ts'
import type { DsqlClusterStatus, DsqlEndpointStatus } from '../../region/messages/dsql-messages.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import { Progress, poll, waitForSnapshot } from '../client/api-progress.ts'
import { readAccessKey } from '../client/credentials.ts'
import { withApi } from '../client/rds-api.ts'
import type { definition } from '../definitions/dsql.ts'
import { parseNewClusterName } from '../input/arguments.ts'
import { COMMAND } from '../output/command-name.ts'
import { print } from '../output/print.ts'
import { formatTable, shownText } from '../output/table.ts'
import { FAILURE_PAGE, reseedText } from '../status/dsql-text.ts'
import type { Inputs } from '../usage/definition.ts'
import { runProgram } from './database-client.ts'
import { describeCluster, findCluster, hasName, listClusters, loginToken, NAME_TAG, withDsql } from './dsql-api.ts'

type Input = Inputs<typeof definition>

/** The validity of the token that a client gets: it may reconnect during a long session. */
const CLIENT_TOKEN_SECONDS = 12 * 3600

/** @throws UsageError */
function parseCount(what: string, text: string, least: number, most: number): number {
  const count = /^\d+$/.test(text.trim()) ? Number(text) : 0
  if (count < least || count > most) throw new UsageError(`${what} ${text}: the value must be from ${least} to ${most}`)
  return count
}

const parseProcessors = (text: string): number => parseCount('processors', text, PROCESSORS_MIN, PROCESSORS_MAX)

async function statusOf(home: Home, identifier: string): Promise<DsqlClusterStatus> {
  const { dsqlClusters = [] } = await ask(home, 'status', {})
  const found = dsqlClusters.find((each) => each.identifier === identifier)
  if (found === undefined) throw new UserError(`the cluster ${identifier} was deleted`)
  return found
}

/** @throws UserError when it fails or is deleted */
function waitUntilActive(home: Home, identifier: string): Promise<DsqlClusterStatus> {
  const progress = new Progress()
  return poll(home, async () => {
    const cluster = await statusOf(home, identifier)
    const { status, base, processors, keyProblem, failure } = cluster
    const wait = cluster.multiRegion?.waitingFor
    progress.print(`cluster ${identifier}`, wait == null ? status : `${status}, waiting for ${wait}`)
    if (base?.reason != null) progress.print(base.name, base.reason)
    if (status === 'ACTIVE') return cluster
    if (['CREATING', 'UPDATING', 'PENDING_SETUP'].includes(status)) return undefined
    const reason = keyProblem ?? failure ?? [base, ...processors].find((each) => each?.reason != null)?.reason
    throw new UserError(`the cluster ${identifier} is ${status}: ${reason ?? `see ${COMMAND} status`}`)
  })
}

/** @returns the tags of a new cluster */
async function newTags(dsql: DSQL, name: string | undefined, processors: number): Promise<Record<string, string>> {
  const count = processors === PROCESSORS_MIN ? {} : { [PROCESSORS_TAG]: `${processors}` }
  if (name === undefined) return count
  if ((await listClusters(dsql)).some((each) => hasName(each, parseNewClusterName(name))))
    throw new UserError(`a DSQL cluster has the name ${name} already`)
  return { ...count, [NAME_TAG]: parseNewClusterName(name) }
}

async function printCreation(home: Home, identifier: string, name: string | undefined, waits: boolean): Promise<void> {
  if (!waits) return print(`DSQL cluster ${identifier} is being created`)
  const { endpoint, unappliedCommits } = await waitUntilActive(home, identifier)
  const { host, port } = endpoint
  print(`DSQL cluster ${identifier} is active at ${host}:${port}: ${COMMAND} dsql psql ${name ?? identifier}`)
  if (unappliedCommits > 0)
    print(
      `warning: ${unappliedCommits} of its commits could not be replayed; ${COMMAND} dsql unapplied ${name ?? identifier} prints them as SQL (see ${FAILURE_PAGE})`,
    )
}

async function create(home: Home, { values, positionals: [name] }: Input['create']): Promise<void> {
  const processors = parseProcessors(values.processors)
  const { witness, peer } = values
  if (peer !== undefined && witness === undefined) throw new UsageError('--peer needs --witness')
  const { identifier = '', arn } = await withDsql(home, async (dsql) =>
    dsql.createCluster({
      ...(witness !== undefined && {
        multiRegionProperties: { witnessRegion: witness, clusters: peer === undefined ? [] : [peer] },
      }),
      tags: await newTags(dsql, name, processors),
      kmsEncryptionKey: values['kms-key'],
      deletionProtectionEnabled: values['deletion-protection'],
    }),
  )
  if (witness === undefined) return printCreation(home, identifier, name, !values['no-wait'])
  const next =
    peer === undefined
      ? `create ${name === undefined ? '' : `${name} `}--witness ${witness} --peer`
      : `peer ${peer.split('/').at(-1)}`
  print(`DSQL cluster ${identifier} waits for its peer. In the other region: ${COMMAND} dsql ${next} ${arn}`)
}

async function peer(home: Home, { values, positionals: [typed, arn] }: Input['peer']): Promise<void> {
  const { identifier } = await find(home, typed)
  const before = await statusOf(home, identifier)
  await withDsql(home, (dsql) => dsql.updateCluster({ identifier, multiRegionProperties: { clusters: [arn] } }))
  if (before.status !== 'PENDING_SETUP' && before.multiRegion?.peer === null)
    return print(`the new peer will be seeded from ${typed}: ${COMMAND} status in its region shows the progress`)
  await printCreation(home, identifier, typed, !values['no-wait'])
}

async function restore(home: Home, { values, positionals: [snapshot, name] }: Input['restore']): Promise<void> {
  const processors = parseProcessors(values.processors)
  // Finds only the snapshots of the chosen account.
  await withApi(home, (rds) => rds.describeDBClusterSnapshots({ DBClusterSnapshotIdentifier: snapshot }))
  const tags = await withDsql(home, (dsql) => newTags(dsql, name, processors))
  const settings = { kmsKey: values['kms-key'] ?? null, deletionProtection: values['deletion-protection'] }
  const identifier = await ask(home, 'dsqlRestore', { snapshot, processors, tags, ...settings })
  await printCreation(home, identifier, name, !values['no-wait'])
}

async function list(home: Home): Promise<void> {
  const [clusters, { dsqlClusters = [] }] = await Promise.all([withDsql(home, listClusters), ask(home, 'status', {})])
  if (clusters.length === 0) return print(`there are no DSQL clusters: see ${COMMAND} dsql create --help`)
  const rows = clusters.map(({ identifier = '', tags, status = '' }) => {
    const { processors, endpoint } = dsqlClusters.find((each) => each.identifier === identifier) ?? {}
    const name = tags?.[NAME_TAG]
    const address = endpoint === undefined ? null : `${endpoint.host}:${endpoint.port}`
    return [identifier, name === undefined ? null : shownText(name), status, processors?.length ?? null, address]
  })
  print(formatTable([['IDENTIFIER', 'NAME', 'STATUS', 'PROCESSORS', 'ENDPOINT'], ...rows]))
}

const find = (home: Home, typed: string) => withDsql(home, (dsql) => findCluster(dsql, typed))

async function token(home: Home, { values, positionals: [typed] }: Input['token']): Promise<void> {
  const seconds = parseCount('--expires-in', values['expires-in'], 1, LIMITS.tokenValiditySeconds)
  const { endpoint = '' } = await find(home, typed)
  print(await loginToken(await readAccessKey(home), endpoint, values.user, seconds))
}

async function psql(home: Home, { values: { processor, user }, positionals: [typed], passedOn }: Input['psql']) {
  const cluster = await connectable(home, typed)
  const { processors } = cluster
  const chosen =
    processor === undefined ? undefined : processors[parseCount('--processor', processor, 1, processors.length) - 1]
  return runPsql(
    home,
    typed,
    { ...cluster.endpoint, ...(chosen && { host: chosen.host, port: chosen.port }) },
    user,
    passedOn,
  )
}

async function unapplied(home: Home, { positionals: [typed] }: Input['unapplied']) {
  const { endpoint, journal, unappliedCommits } = await connectable(home, typed)
  if (!unappliedCommits) {
    print('-- there are no unapplied commits')
    return 0
  }
  const query = `SELECT sql FROM ${UNAPPLIED_TABLE} WHERE journal = ${literal(journal.volume)} ORDER BY position`
  return runPsql(home, typed, endpoint, ADMIN_ROLE, ['--no-psqlrc', '--no-align', '--tuples-only', '--command', query])
}

/** A failed cluster serves reads on the processors that have applied the journal. @throws UserError */
async function connectable(home: Home, typed: string): Promise<DsqlClusterStatus> {
  const cluster = await statusOf(home, (await find(home, typed)).identifier)
  const { status, processors, failure, multiRegion } = cluster
  if (multiRegion?.reseed != null) throw new UserError(`the cluster ${typed} is ${reseedText(multiRegion.reseed)}`)
  if (['ACTIVE', 'UPDATING', 'PENDING_DELETE'].includes(status)) return cluster
  if (status === 'FAILED' && processors.some(({ state }) => state === 'available')) return cluster
  throw new UserError(`the cluster ${typed} is ${status}${failure == null ? '' : `: ${shownText(failure)}`}`)
}

async function runPsql(home: Home, typed: string, endpoint: DsqlEndpointStatus, user: string, args: readonly string[]) {
  const { host, port } = endpoint
  const password = await loginToken(await readAccessKey(home), endpoint.dnsName, user, CLIENT_TOKEN_SECONDS)
  const { client } = DEFAULT_ENGINE
  const login = { host, port, user, password, passwordCommand: `${COMMAND} dsql token ${typed}` }
  return runProgram(home, { client, program: client.name, engineVersion: ENGINE_MAJOR }, login, args)
}

async function scale(home: Home, { values, positionals: [typed, count] }: Input['scale']): Promise<void> {
  const processors = parseProcessors(count)
  const { identifier, arn } = await find(home, typed)
  await withDsql(home, (dsql) => dsql.tagResource({ resourceArn: arn, tags: { [PROCESSORS_TAG]: `${processors}` } }))
  if (!values['no-wait']) await waitUntilActive(home, identifier)
  print(`DSQL cluster ${typed} ${values['no-wait'] ? 'will have' : 'has'} ${processors} processors`)
}

async function logs(home: Home, { positionals: [typed] }: Input['logs']): Promise<void> {
  const { identifier } = await find(home, typed)
  for (const { instance, text } of await ask(home, 'dsqlLogs', { identifier }))
    print([`== ${instance}`, ...text.trimEnd().replaceAll('\t', '  ').split('\n').map(shownText), ''].join('\n'))
  print(`the adjudicator and the processors log to ${home.logs}/INSTANCE.log, each on its host`)
}

async function snapshot(home: Home, { values, positionals: [typed, name] }: Input['snapshot']): Promise<void> {
  if (!isClusterName(name)) throw new UsageError(`${name} is not a valid name for a snapshot: ${CLUSTER_NAME_RULE}`)
  const { identifier } = await find(home, typed)
  await ask(home, 'dsqlSnapshot', { identifier, name, isAsIs: values['as-is'] }, print)
  if (values['no-wait']) return print(`snapshot ${name} of ${typed} is being created`)
  await withApi(home, (rds) => waitForSnapshot(home, rds, name))
  print(`snapshot ${name} of ${typed} is available; keep the recovery key elsewhere: ${COMMAND} snapshot key`)
}

async function remove(home: Home, { values, positionals: [typed] }: Input['delete']): Promise<void> {
  await withDsql(home, async (dsql) => {
    const { identifier, deletionProtectionEnabled } = await findCluster(dsql, typed)
    if (deletionProtectionEnabled && !values.force)
      throw new UserError(`the cluster ${typed} is protected from deletion: add --force to delete it anyway`)
    if (deletionProtectionEnabled) await dsql.updateCluster({ identifier, deletionProtectionEnabled: false })
    const { status } = await dsql.deleteCluster({ identifier })
    if (status === 'PENDING_DELETE')
      return print(`DSQL cluster ${typed} will be deleted together with its peer, when that is deleted in its region`)
    if (values['no-wait']) return print(`DSQL cluster ${typed} is being deleted`)
    await poll(home, async () => ((await describeCluster(dsql, identifier)) === undefined ? true : undefined))
    print(`DSQL cluster ${typed} is deleted`)
  })
}

export const subcommands = {
  create,
  peer,
  list,
  psql,
  token,
  scale,
  logs,
  snapshot,
  restore,
  unapplied,
  delete: remove,
}
