// e2e: if-time
/** `borealis global add` does not put the data of a private cluster into the default security group. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { PairedRegions, succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { queryUrl } from '../../support/pool/proxy-urls.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { Tenant } from '../../support/security/tenant.ts'

it('the secondary of a private cluster admits no other network', { skip: whyNoMount() ?? false }, async () => {
  await using regions = await PairedRegions.start({ upArguments: ['--no-demo', '--copies', '1'] })
  const { east, west } = regions
  const tenant = await Tenant.first(east)
  await tenant.createCluster('shop', await tenant.createVpc())
  await succeeds(east, 'global', 'create', 'world', 'shop')
  await until('the other region knows it', async () => (await west.status()).globalClusters?.length === 1, 60_000)
  await succeeds(west, 'global', 'add', 'world', 'standby')
  assert.match((await west.borealis('network', 'check', 'subnet-local-2a', 'standby')).output, /no inbound rule/)

  const urlOf = async (home: RegionHome, name: string) =>
    /^postgresql:\S+/m.exec(await succeeds(home, 'cluster', 'url', name))?.[0] ?? ''
  assert.equal(await queryUrl(await urlOf(east, 'shop'), 'SELECT pg_is_in_recovery()'), 'false')
  assert.equal(await queryUrl(await urlOf(west, 'standby'), 'SELECT pg_is_in_recovery()'), 'true')
})
