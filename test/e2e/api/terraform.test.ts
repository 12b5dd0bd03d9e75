// e2e: if-time
/** The real Terraform applies the manual's configuration and those in `terraform/`. Most of the time is the provider's waiting. */
import assert from 'node:assert/strict'
import { cpSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { WebReceiver } from '../../support/api/notification-receivers.ts'
import { ProviderRegions, Terraform, terraformProblem } from '../../support/api/terraform.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { proxyUrl, queryUrl } from '../../support/pool/proxy-urls.ts'

const MANUAL = readFileSync(join(import.meta.dirname, '../../../docs/use/terraform.md'), 'utf8')

const skip = await terraformProblem()

it('Terraform creates working clusters in two regions, sees no drift, and destroys them', { skip }, async () => {
  using web = await WebReceiver.start()
  using work = mkdtempDisposableSync(join(tmpdir(), 'borealis-terraform-'))
  cpSync(join(import.meta.dirname, 'terraform'), work.path, { recursive: true })
  writeFileSync(join(work.path, 'main.tf'), /```hcl\n([^`]+)/.exec(MANUAL)?.[1] ?? '')
  writeFileSync(join(work.path, 'terraform.tfvars'), `webhook = "${web.url}/team"\n`)
  await using regions = new ProviderRegions()
  const upArguments = ['--copies', '1', '--memory-mib', '512']
  await regions.add('eu-west-1', { upArguments, environment: { BOREALIS_NOTIFICATION_TARGETS: web.url } })
  await regions.add('us-east-1', { upArguments })
  const terraform = await Terraform.init(work.path, regions.endpoint)
  web.statusFor = (_, body) => {
    const { SubscribeURL } = JSON.parse(body)
    if (SubscribeURL !== undefined) void fetch(SubscribeURL)
    return 200
  }

  await terraform.apply()
  await terraform.assertNoChanges()
  assert.match(await succeeds(regions.endpoint, 'psql', 'shop', '-Atc', 'SELECT aurora_version()'), /^17\.5/m)
  assert.equal(await queryUrl(await proxyUrl(regions.endpoint, 'shop', '--split'), 'SHOW lock_timeout'), '7s')
  const settings = ['-Ne', "SELECT CONCAT_WS(' ', CURRENT_USER(), @@connect_timeout, VERSION())"]
  assert.match(await succeeds(regions.endpoint, 'mysql', 'blog', ...settings), /root@% 45 8\.0\./)
  const reported = () => new Set(web.accepted('/team').map(({ Message = '' }) => JSON.parse(Message)['Source ID']))
  await until('the new instances are reported', () => reported().has('shop-1') && reported().has('blog-1'))

  await terraform.destroy()
  for (const home of regions.homes) assert.deepEqual((await home.status()).clusters, [])
})
