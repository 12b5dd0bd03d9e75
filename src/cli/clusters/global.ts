/** `borealis global`: creates global clusters, adds and removes their members, and changes the primary. */

import { readFileSync } from 'node:fs'
import type { GlobalCluster, GlobalClusterMember, RDS } from '@aws-sdk/client-rds'
import type { Home } from '../../host/home/home.ts'
import { WITNESS_TAG } from '../../records/global/failover-tags.ts'
import { defaultInstanceClass } from '../../records/settings/defaults.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import { waitForClusterStatus, waitForGlobalCluster, waitForInstances } from '../client/api-progress.ts'
import { waitForForwarding } from '../client/cluster-pools.ts'
import { readRecords } from '../client/control-database.ts'
import { copyNetwork } from '../client/copy-network.ts'
import { withApi } from '../client/rds-api.ts'
import type { definition } from '../definitions/global.ts'
import { parseNewClusterName, parseReaders } from '../input/arguments.ts'
import { wantsInsights } from '../input/insights-default.ts'
import { COMMAND } from '../output/command-name.ts'
import { printDetachment } from '../output/detachment.ts'
import { print } from '../output/print.ts'
import { globalTexts, LEASE_WARNING, SPLIT_WARNING } from '../status/global-text.ts'
import type { Inputs } from '../usage/definition.ts'
import { modify } from './global-modify.ts'

type Input = Inputs<typeof definition>

async function describe(rds: RDS, name: string): Promise<GlobalCluster> {
  return (await rds.describeGlobalClusters({ GlobalClusterIdentifier: name })).GlobalClusters?.[0] ?? {}
}

function placeOf({ DBClusterArn: arn = '' }: GlobalClusterMember = {}) {
  const [, , , region = '', , , cluster = ''] = arn.split(':')
  return { arn, region, cluster }
}

function memberIn({ GlobalClusterIdentifier: name, GlobalClusterMembers = [] }: GlobalCluster, region: string) {
  const member = GlobalClusterMembers.map(placeOf).find((each) => each.region === region.toLowerCase())
  if (member === undefined) throw new UserError(`${name} has no cluster in ${region}: see ${COMMAND} global list`)
  return member
}

const hasAutoFailover = ({ TagList = [] }: GlobalCluster): boolean => TagList.some(({ Key }) => Key === WITNESS_TAG)

async function create(home: Home, { positionals: [name, cluster] }: Input['create']): Promise<void> {
  const { GlobalCluster: created } = await withApi(home, (rds) =>
    rds.createGlobalCluster({ GlobalClusterIdentifier: name, SourceDBClusterIdentifier: cluster }),
  )
  print(`global cluster ${name} has the primary cluster ${cluster}, and the writer endpoint ${created?.Endpoint}`)
  print(`add a secondary cluster in a paired region: ${COMMAND} global add ${name}`)
  print(SPLIT_WARNING)
}

async function add(home: Home, { values, positionals: [name, given] }: Input['add']): Promise<void> {
  const readers = parseReaders(values.readers)
  const { parseInstanceClass } = await import('../input/instance-class.ts')
  const { newScaling, SERVERLESS_CLASS } = await import('../input/capacity-options.ts')
  const DBInstanceClass = parseInstanceClass(values.class ?? defaultInstanceClass())
  await withApi(home, async (rds) => {
    const cluster = parseNewClusterName(given ?? `${name}-${await rds.config.region()}`)
    const global = await describe(rds, name)
    const { Engine, GlobalClusterMembers = [], GlobalClusterResourceId: globalId = '' } = global
    if (GlobalClusterMembers.length === 0)
      throw new UserError(`${name} has no primary cluster: delete it, and use ${COMMAND} global create ${name} CLUSTER`)
    await rds.createDBCluster({
      ...{ DBClusterIdentifier: cluster, GlobalClusterIdentifier: name, Engine },
      ...(await copyNetwork(home, cluster, { globalId })),
      EnableGlobalWriteForwarding: values['write-forwarding'] || undefined,
      EnablePerformanceInsights: wantsInsights(),
      ServerlessV2ScalingConfiguration: DBInstanceClass === SERVERLESS_CLASS ? newScaling(undefined) : undefined,
    })
    const instances = Array.from({ length: readers }, (_, i) => `${cluster}-${i + 1}`)
    for (const DBInstanceIdentifier of instances)
      await rds.createDBInstance({ DBInstanceIdentifier, DBClusterIdentifier: cluster, DBInstanceClass, Engine })
    if (!values['no-wait']) {
      await waitForClusterStatus(home, rds, cluster, 'available')
      await waitForInstances(home, rds, instances)
      if (values['write-forwarding']) await waitForForwarding(home, rds, cluster)
    }
    print(`cluster ${cluster} ${values['no-wait'] ? 'is being created as' : 'is'} a secondary of ${name}`)
    print(hasAutoFailover(global) ? LEASE_WARNING : SPLIT_WARNING)
  })
}

async function list(home: Home): Promise<void> {
  const { globalClusters = [] } = await ask(home, 'status', {})
  print(globalTexts(globalClusters).join('\n\n') || `there are no global clusters: see ${COMMAND} global create --help`)
}

async function waitForPrimary(home: Home, rds: RDS, name: string, target: ReturnType<typeof placeOf>): Promise<void> {
  const { GlobalClusterMembers = [] } = await waitForGlobalCluster(home, rds, name)
  const { arn, cluster, region } = placeOf(GlobalClusterMembers.find(({ IsWriter }) => IsWriter))
  if (arn !== target.arn)
    throw new UserError(`${target.cluster} has not become the primary: see the events of ${cluster} in ${region}`)
  print(`${cluster} in ${region} is the primary cluster of ${name} now`)
}

async function switchover(home: Home, { values, positionals: [name] }: Input['switchover']): Promise<void> {
  await withApi(home, async (rds) => {
    const global = await describe(rds, name)
    const [only, other] = (global.GlobalClusterMembers ?? []).filter(({ IsWriter }) => !IsWriter)
    if (only === undefined) throw new UserError(`${name} has no secondary cluster: see ${COMMAND} global add --help`)
    const target = memberIn(
      global,
      values.to ?? (other === undefined ? placeOf(only).region : await rds.config.region()),
    )
    await rds.switchoverGlobalCluster({ GlobalClusterIdentifier: name, TargetDbClusterIdentifier: target.arn })
    if (values['no-wait']) return print(`global cluster ${name} is switching over to ${target.region}`)
    await waitForPrimary(home, rds, name, target)
  })
}

async function failover(home: Home, { values, positionals: [name] }: Input['failover']): Promise<void> {
  // The failover must not depend on `status`.
  const loss = await ask(home, 'status', {}).then(
    ({ globalClusters = [] }) =>
      globalClusters.find((each) => each.kind === 'global' && each.name === name.toLowerCase())?.failoverLoss,
    () => undefined,
  )
  if (!values['allow-data-loss'])
    throw new UsageError(
      `a failover can lose the latest transactions${loss === undefined ? '' : ` (now ${loss})`}: add --allow-data-loss, or use ${COMMAND} global switchover ${name}`,
    )
  await withApi(home, async (rds) => {
    const global = await describe(rds, name)
    const target = memberIn(global, await rds.config.region())
    if (values['waive-lease'])
      await ask(home, 'waiveGlobalLease', { id: global.GlobalClusterResourceId ?? '', failsOver: true })
    else
      await rds.failoverGlobalCluster({
        GlobalClusterIdentifier: name,
        TargetDbClusterIdentifier: target.arn,
        AllowDataLoss: true,
      })
    if (loss !== undefined) print(`the failover loses at most ${loss}`)
    if (values['no-wait']) print(`global cluster ${name} is failing over to ${target.region}`)
    else {
      await waitForPrimary(home, rds, name, target)
      await printDetachment(home, target.cluster)
    }
    if (values['waive-lease']) print(`${name}: automatic failover is off`)
    if (values['waive-lease'] || !hasAutoFailover(global)) print(SPLIT_WARNING)
  })
}

async function remove(home: Home, { values, positionals: [name] }: Input['remove']): Promise<void> {
  await withApi(home, async (rds) => {
    const here = await rds.config.region()
    const { arn, cluster, region } = memberIn(await describe(rds, name), values.region ?? here)
    await rds.removeFromGlobalCluster({ GlobalClusterIdentifier: name, DbClusterIdentifier: arn })
    const { DBClusters: [{ Status: status } = {}] = [] } =
      region === here ? await rds.describeDBClusters({ DBClusterIdentifier: cluster }) : {}
    if (status === 'creating') return print(`${cluster} was removed from ${name} before it had the data: delete it`)
    if (status === 'promoting' && !values['no-wait']) await waitForClusterStatus(home, rds, cluster, 'available')
    print(`${cluster} in ${region} was removed from ${name}, and continues as an ordinary cluster`)
    if (status === 'promoting') await printDetachment(home, cluster)
  })
}

async function deleteGlobal(home: Home, { positionals: [name] }: Input['delete']): Promise<void> {
  await withApi(home, (rds) => rds.deleteGlobalCluster({ GlobalClusterIdentifier: name }))
  print(`global cluster ${name} was deleted`)
}

async function authorities(home: Home): Promise<void> {
  const paired = await readRecords(home, 'pairedAuthorities')
  if (paired === undefined) throw new UserError(`${home.root} has no region yet: use ${COMMAND} up`)
  print([readFileSync(home.authorityCertificate, 'utf8'), ...paired].map((each) => each.trim()).join('\n'))
}

export const subcommands = {
  create,
  add,
  list,
  modify,
  switchover,
  failover,
  remove,
  delete: deleteGlobal,
  authorities,
}
