// e2e: release
/**
 * Applies the examples of the modules terraform-aws-rds-aurora and terraform-aws-rds-proxy, plans again and destroys them.
 * Only the sources of modules differ.
 *
 *   node_modules/.bin/node test/external/terraform-examples.test.ts --sources FOLDER [--only postgresql,mysql]
 *
 * The folder has the clones that README.md lists.
 */
import assert from 'node:assert/strict'
import { cpSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { ApplicationAutoScaling } from '@aws-sdk/client-application-auto-scaling'
import { ProviderRegions, Terraform, terraformProblem } from '../support/api/terraform.ts'
import { until } from '../support/harness/waiting.ts'
import { proxyUrl, queryUrl } from '../support/pool/proxy-urls.ts'
import type { RegionHome } from '../support/region/region-home.ts'
import { sourcesOption } from './sources.ts'

const { values } = parseArgs({ options: { sources: sourcesOption('terraform'), only: { type: 'string' } } })

/** The regions that each example names: its provider's, a second one, and a witness. */
const EXAMPLES = {
  postgresql: ['eu-west-1'],
  mysql: ['eu-west-1'],
  serverless: ['eu-west-1'],
  autoscaling: ['eu-west-1'],
  'global-cluster': ['eu-west-1', 'us-east-1'],
  dsql: ['us-east-1', 'us-east-2', 'us-west-2'],
}

const PROXY_EXAMPLES = { 'postgresql-iam-cluster': ['eu-west-1'], 'mysql-iam-cluster': ['eu-west-1'] }

/** The module with the examples, and those that they use. A number names an earlier major version. */
const AURORA_MODULES = ['rds-aurora', 'vpc', 'kms'] as const
const PROXY_MODULES = ['rds-proxy', 'rds-aurora-9', 'vpc', 'security-group'] as const

const READER_MS_MAX = 300_000
const REGISTRY_SOURCE = /"terraform-aws-modules\/([\w-]+)\/aws\/?(.*)"\n\s*version = .*/g

/** @returns the folder of the example */
function copyExample(name: string, sources: string, work: string): string {
  const [own, ...others] = name in PROXY_EXAMPLES ? PROXY_MODULES : AURORA_MODULES
  for (const module of [own, ...others])
    cpSync(resolve(sources, `terraform-aws-${module}`), join(work, module.replace(/-\d+$/, '')), { recursive: true })
  const main = join(work, own, 'examples', name, 'main.tf')
  writeFileSync(main, readFileSync(main, 'utf8').replace(REGISTRY_SOURCE, '"../../../$1$2"'))
  return join(main, '..')
}

/** Terraform does not know this reader, and a cluster with an instance cannot be deleted. */
async function deleteScaledReader(home: RegionHome): Promise<void> {
  const instances = async () => (await home.api((rds) => rds.describeDBInstances({}))).DBInstances ?? []
  const scaled = async () => (await instances()).find((each) => each.DBInstanceIdentifier?.startsWith('application-'))
  await until('a reader is added', async () => (await scaled())?.DBInstanceStatus === 'available', READER_MS_MAX)
  const { DBInstanceIdentifier, DBClusterIdentifier } = (await scaled()) ?? {}
  const endpoint = `http://${(await home.status()).api}`
  await home.api(async (rds) => {
    const { region, credentials } = rds.config
    await new ApplicationAutoScaling({ region, credentials, endpoint }).registerScalableTarget({
      ...{ ServiceNamespace: 'rds', ScalableDimension: 'rds:cluster:ReadReplicaCount' },
      ...{ ResourceId: `cluster:${DBClusterIdentifier}`, MinCapacity: 0 },
    })
    await rds.deleteDBInstance({ DBInstanceIdentifier })
  })
  await until('the reader is deleted', async () => (await scaled()) === undefined, READER_MS_MAX)
}

async function useProxy(home: RegionHome, name: string): Promise<void> {
  const [writer, reader] = [await proxyUrl(home, name), await proxyUrl(home, name, '--read-only')]
  await queryUrl(writer, 'CREATE SCHEMA written')
  await assert.rejects(queryUrl(reader, 'CREATE SCHEMA refused'), /read.only/i)
}

const skip = values.sources === '' ? 'needs --sources' : await terraformProblem()

for (const [name, regionNames] of Object.entries({ ...EXAMPLES, ...PROXY_EXAMPLES })) {
  if (values.only?.split(',').includes(name) === false) continue
  it(`the example ${name} applies, shows no drift and is destroyed`, { skip }, async () => {
    using work = mkdtempDisposableSync(join(tmpdir(), 'borealis-terraform-'))
    await using regions = new ProviderRegions()
    for (const [i, region] of regionNames.entries()) await regions.add(region, { isWitness: i === 2 })
    const terraform = await Terraform.init(copyExample(name, values.sources, work.path), regions.endpoint)
    await terraform.apply()
    await terraform.assertNoChanges()
    if (name === 'autoscaling') await deleteScaledReader(regions.endpoint)
    if (name in PROXY_EXAMPLES) await useProxy(regions.endpoint, `ex-${name}`)
    await terraform.destroy()
    for (const home of regions.homes) assert.deepEqual((await home.status()).clusters, [])
  })
}
