import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryRegistry } from '../../../test/support/fakes/memory-registry.ts'
import { endpointName, namespaceProblem } from '../../gateway/endpoint-name.ts'
import { UserError } from '../../system/user-error.ts'
import { nameSettings, regionIdentity } from './region-names.ts'

const DOMAIN = 'rds.borealis.internal'

describe('the identity of a region', () => {
  it('is created once, and differs between regions', async () => {
    const registry = new MemoryRegistry()
    const [first, second] = await Promise.all([regionIdentity(registry), regionIdentity(registry)])
    assert.deepEqual(second, first)
    assert.deepEqual(await regionIdentity(registry), first)
    assert.notEqual((await regionIdentity(new MemoryRegistry())).hash, first.hash)
  })

  it('has the name that was chosen for a new home', async () => {
    const registry = new MemoryRegistry()
    assert.equal((await regionIdentity(registry, 'eu-west-1')).region, 'eu-west-1')
    assert.equal((await regionIdentity(registry)).region, 'eu-west-1')
    await assert.rejects(regionIdentity(registry, 'eu-west-2'), /the region in this home is eu-west-1/)
  })

  it('is part of the names of endpoints', async () => {
    const space = { ...(await regionIdentity(new MemoryRegistry())), domain: DOMAIN }
    assert.equal(namespaceProblem(space), undefined)
    assert.match(
      endpointName('writer', 'demo', space),
      /^demo\.cluster-[a-z0-9]{12}\.local-1\.rds\.borealis\.internal$/,
    )
  })
})

describe('settings for names', () => {
  it('have defaults that need no privileges except for the hosts file', () => {
    const { domain, hostsFile, dnsAddresses } = nameSettings({})
    assert.deepEqual(
      [domain, hostsFile, dnsAddresses[0]],
      [DOMAIN, '/etc/hosts', { address: '127.20.0.1', port: 5300 }],
    )
    assert.deepEqual(nameSettings({ BOREALIS_DOMAIN: '', BOREALIS_HOSTS_FILE: '', BOREALIS_DNS: '' }), nameSettings({}))
  })

  it('are read from the environment', () => {
    assert.deepEqual(
      nameSettings({ BOREALIS_DOMAIN: 'DB.example', BOREALIS_HOSTS_FILE: '/tmp/hosts', BOREALIS_DNS: '127.0.0.9:53' }),
      { domain: 'db.example', hostsFile: '/tmp/hosts', dnsAddresses: [{ address: '127.0.0.9', port: 53 }] },
    )
    assert.deepEqual(nameSettings({ BOREALIS_DNS: '[::1]:5300' }).dnsAddresses, [{ address: '::1', port: 5300 }])
    const none = nameSettings({ BOREALIS_HOSTS_FILE: 'none', BOREALIS_DNS: 'none' })
    assert.deepEqual([none.hostsFile, none.dnsAddresses], [null, []])
    assert.equal(nameSettings({ BOREALIS_REGION: 'us-gov-west-1' }).region, 'us-gov-west-1')
  })

  it('are refused when they are invalid', () => {
    for (const dns of [
      '5300',
      '127.0.0.1',
      '127.0.0.1:0',
      '127.0.0.1:65536',
      '1.2.3:53',
      '::1:53',
      '[]:53',
      'host:53',
      ':53',
    ])
      assert.throws(() => nameSettings({ BOREALIS_DNS: dns }), UserError, dns)
    for (const region of ['eu', 'EU_west-1', 'eu-west-1a', 'eu_west-1', 'a-1-1'])
      assert.throws(() => nameSettings({ BOREALIS_REGION: region }), UserError, region)
    for (const domain of ['.', 'a b', `${'a'.repeat(60)}.`.repeat(4)])
      assert.throws(() => nameSettings({ BOREALIS_DOMAIN: domain }), UserError, domain)
  })
})
