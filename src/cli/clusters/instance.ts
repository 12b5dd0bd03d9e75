/** `borealis instance`: creates, modifies, reboots and deletes instances. */
import type { RDS } from '@aws-sdk/client-rds'
import type { Home } from '../../host/home/home.ts'
import { defaultInstanceClass } from '../../records/settings/defaults.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { findInstance, waitForInstanceDeletion, waitForInstances } from '../client/api-progress.ts'
import { withApi } from '../client/rds-api.ts'
import type { definition } from '../definitions/instance.ts'
import { parseInstanceClass } from '../input/instance-class.ts'
import { parseName, parseNumber } from '../input/typed-values.ts'
import { availabilityZone, parseZone } from '../input/zone-option.ts'
import { print } from '../output/print.ts'
import type { Inputs } from '../usage/definition.ts'

type Input = Inputs<typeof definition>

interface Settings {
  readonly PromotionTier: number | undefined
  readonly DBInstanceClass: string | undefined
}

/** @throws UsageError */
function settingsFrom(values: { tier?: string | undefined; class?: string | undefined }): Settings {
  return {
    PromotionTier: values.tier === undefined ? undefined : parseNumber('--tier', values.tier, { least: 0, most: 15 }),
    DBInstanceClass: values.class === undefined ? undefined : parseInstanceClass(values.class),
  }
}

/** The cluster's name with the lowest free number. */
async function freeName(rds: RDS, cluster: string): Promise<string> {
  for (let i = 1; ; i++) {
    const name = `${cluster}-${i}`
    if ((await findInstance(rds, name)) === undefined) return name
  }
}

/** @throws the SDK's `DBClusterNotFoundFault` */
async function engineOf(rds: RDS, cluster: string): Promise<string | undefined> {
  const { DBClusters = [] } = await rds.describeDBClusters({ DBClusterIdentifier: cluster })
  return DBClusters[0]?.Engine
}

/** A provisioned reader would keep a serverless cluster from pausing. */
async function defaultClassIn(home: Home, cluster: string): Promise<string> {
  const { instances } = await ask(home, 'status', {})
  const writer = instances.find((each) => each.cluster === cluster && each.role === 'writer')
  return writer?.capacity ? writer.instanceClass : defaultInstanceClass()
}

async function create(home: Home, { values, positionals }: Input['create']): Promise<void> {
  const [cluster, given] = positionals
  const { DBInstanceClass: chosen, PromotionTier } = settingsFrom(values)
  const zone = parseZone(values.zone)
  const DBInstanceClass = chosen ?? (await defaultClassIn(home, cluster))
  await withApi(home, async (rds) => {
    const name = given ?? (await freeName(rds, cluster))
    await rds.createDBInstance({
      DBInstanceIdentifier: name,
      DBClusterIdentifier: cluster,
      Engine: await engineOf(rds, cluster),
      DBInstanceClass,
      PromotionTier,
      AvailabilityZone: await availabilityZone(rds, zone),
    })
    if (values['no-wait']) return print(`instance ${name} of cluster ${cluster} is being created`)
    await waitForInstances(home, rds, [name])
    const { instances } = await ask(home, 'status', {})
    const created = instances.find((each) => each.name === name)
    print(
      `instance ${name} of cluster ${cluster} is available at ${created?.host}:${created?.port}, a ${created?.role}`,
    )
  })
}

async function modify(home: Home, { values, positionals }: Input['modify']): Promise<void> {
  const [name] = positionals
  const rename = values.rename === undefined ? name : parseName(values.rename)
  const change = { ...settingsFrom(values), DBInstanceIdentifier: name, ApplyImmediately: true }
  await withApi(home, async (rds) => {
    const { DBInstance } = await rds.modifyDBInstance(
      rename === name ? change : { ...change, NewDBInstanceIdentifier: rename },
    )
    if (values['no-wait']) return print(`instance ${name} is being modified`)
    if (rename !== name) await waitForInstanceDeletion(home, rds, name, DBInstance)
    await waitForInstances(home, rds, [rename])
    print(`instance ${rename} is changed`)
  })
}

async function reboot(home: Home, { values, positionals }: Input['reboot']): Promise<void> {
  const [name] = positionals
  await withApi(home, async (rds) => {
    await rds.rebootDBInstance({ DBInstanceIdentifier: name })
    if (values['no-wait']) return print(`instance ${name} is rebooting`)
    await waitForInstances(home, rds, [name])
    print(`instance ${name} is available again`)
  })
}

async function remove(home: Home, { values, positionals }: Input['delete']): Promise<void> {
  const [name] = positionals
  await withApi(home, async (rds) => {
    const { DBInstance } = await rds.deleteDBInstance({ DBInstanceIdentifier: name })
    if (values['no-wait']) return print(`instance ${name} is being deleted`)
    await waitForInstanceDeletion(home, rds, name, DBInstance)
    print(`instance ${name} is deleted; its cluster keeps its data`)
  })
}

export const subcommands = { create, modify, reboot, delete: remove }
