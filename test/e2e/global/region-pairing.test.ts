// e2e: if-time
/** Pairing of real regions with `borealis region`. Run it with `node --test`. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { parseAccessKeyText } from '../../../src/cli/input/access-key-text.ts'
import { homeAt, logFile } from '../../../src/host/home/home.ts'
import { ask } from '../../../src/region/commands/control-socket.ts'
import { AccountClients } from '../../support/api/account-fixture.ts'
import { send } from '../../support/api/signed-request.ts'
import { NetworkRelay } from '../../support/faults/network-relay.ts'
import { EAST, PairedRegions, pairThrough, succeeds, WEST } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'
import { freePort } from '../../support/storage/process-fleet.ts'

const SMALL_REGION = ['--no-demo', '--copies', '1']

const listOf = (home: RegionHome) => ask(homeAt(home.root), 'listRegions', {})

const untilLink = (home: RegionHome, state: string) =>
  until(`the link is ${state}`, async () => (await listOf(home)).regions[0]?.link.is === state, 60_000)

async function invite(home: RegionHome, ...options: readonly string[]): Promise<string> {
  return /borealis-region1-\S+/.exec(await succeeds(home, 'region', 'invite', ...options))?.[0] ?? ''
}

async function assertRefused(home: RegionHome, args: readonly string[], message: RegExp): Promise<void> {
  const { status, output } = await home.borealis('region', ...args)
  assert.notEqual(status, 0)
  assert.match(output, message)
}

describe('paired regions', () => {
  let regions: PairedRegions
  before(async () => {
    regions = await PairedRegions.start({ upArguments: SMALL_REGION, roundTripMs: 20 })
  })
  after(() => regions?.[Symbol.asyncDispose]())

  it('reach each other, and learn of new accounts', async () => {
    const { east, west } = regions
    await untilLink(east, 'connected')
    assert.match(await succeeds(west, 'region', 'list'), new RegExp(`${EAST} +connected +\\d+ ms`))
    await succeeds(east, 'account', 'create', 'team')
    await until('the account is known', async () => (await listOf(west)).regions[0]?.accounts[1]?.name === 'team')
  })

  it('forward requests that are signed with an imported key', async () => {
    const { east, west } = regions
    const profile = await succeeds(east, 'credentials')
    const { id: accessKeyId, secret: secretAccessKey } = parseAccessKeyText(profile)
    const endpoint = `http://${(await east.status()).api}`
    const signing = { endpoint, region: WEST, credentials: { accessKeyId, secretAccessKey } }
    const describeZones = (padding = '') =>
      send(signing, `Action=DescribeAvailabilityZones&Version=2016-11-15${padding}`, { service: 'ec2' })
    assert.equal((await describeZones()).code, 'InvalidClientTokenId')
    const piped = ['sh', '-c', 'printf %s "$0" | "$@"', profile]
    const imported = await west.borealisThrough(piped, 'account', 'import-key')
    assert.match(imported.output, /belongs to the root user/)
    assert.match(await succeeds(west, 'account', 'list-keys'), new RegExp(`${accessKeyId} +\\d{12} +imported`))
    // In base64, this exceeds an ordinary message of the link.
    assert.match((await describeZones(`&Padding=${'x'.repeat(900_000)}`)).text, /local-2a/)

    using clients = new AccountClients(signing)
    const Principal = { AWS: (await listOf(west)).regions[0]?.accounts[0]?.id }
    const Policy = JSON.stringify({ Statement: { Effect: 'Allow', Principal, Action: 'kms:*', Resource: '*' } })
    assert.match(JSON.stringify(await clients.call('kms', 'CreateKey', { Policy })), /arn:aws:kms:local-2:/)
    await succeeds(west, 'account', 'delete-key', accessKeyId)
    assert.equal((await describeZones()).code, 'InvalidClientTokenId')
  })

  it('notice a silent network, and connect again', async () => {
    regions.relay.cut('silent')
    await untilLink(regions.west, 'unreachable')
    regions.relay.heal()
    await untilLink(regions.west, 'connected')
  })

  it('stay paired through a new authority for servers, and a kill', async () => {
    const { east, west } = regions
    await ask(homeAt(east.root), 'useAuthority', { id: await ask(homeAt(east.root), 'addAuthority', {}) })
    process.kill((await east.status()).pid, 'SIGKILL')
    await untilLink(west, 'unreachable')
    await east.up()
    await Promise.all([untilLink(east, 'connected'), untilLink(west, 'connected')])
  })

  it('refuse a second region of the same name, and say how to create another one', async () => {
    const { east, west } = regions
    await using twin = await RegionHome.make(SMALL_REGION)
    await twin.up()
    const port = ['--port', `${await freePort()}`]
    await assertRefused(twin, ['join', await invite(east), ...port], /both regions are named local-1.*BOREALIS_REGION=/)
    await assertRefused(twin, ['join', await invite(west), ...port], /paired with another region named local-1/)
    await assertRefused(east, ['join', await invite(east)], /the token is from this region/)
    assert.deepEqual((await listOf(twin)).regions, [])
  })

  it('end the pairing on both sides, and pair again with each token once', async () => {
    const { east, west } = regions
    await succeeds(east, 'region', 'remove', WEST)
    assert.deepEqual([(await listOf(east)).regions, (await listOf(west)).regions], [[], []])
    const token = await invite(east, '--advertise', 'none')
    const nowhere = `127.0.0.1:${await freePort()}`
    await assertRefused(west, ['join', token, '--advertise', nowhere], /local-1 cannot reach local-2/)
    await assertRefused(west, ['join', token.slice(0, -3)], /incomplete or damaged/)
    assert.deepEqual((await listOf(east)).regions, [])
    await succeeds(west, 'region', 'join', token, '--advertise', 'none')
    await assertRefused(west, ['join', token], /expired or was used/)
    await Promise.all([untilLink(east, 'connected'), untilLink(west, 'connected')])
  })

  it('are limited to the role of a witness if either asks for that, also after a restart', async () => {
    const { east, west } = regions
    const roles = () => Promise.all([east, west].map(async (home) => (await listOf(home)).regions[0]?.role))
    await succeeds(west, 'region', 'join', await invite(east), '--witness')
    assert.deepEqual(await roles(), ['witness', 'witness'])
    await succeeds(west, 'region', 'join', await invite(east))
    assert.deepEqual(await roles(), ['full', 'full'])
    await succeeds(west, 'region', 'join', await invite(east, '--witness'))
    process.kill((await east.status()).pid, 'SIGKILL')
    await untilLink(west, 'unreachable')
    await east.up()
    await Promise.all([untilLink(east, 'connected'), untilLink(west, 'connected')])
    assert.deepEqual(await roles(), ['witness', 'witness'])
    assert.equal(
      (await succeeds(east, 'global', 'authorities')).trim(),
      readFileSync(homeAt(east.root).authorityCertificate, 'utf8').trim(),
    )
  })
})

describe('regions of an ordinary user', () => {
  it('ship a cluster of a member account only to the account of that name', async (test) => {
    const found = await OrdinaryUser.find()
    if (typeof found === 'string') return test.skip(found)
    using user = found
    using relay = new NetworkRelay()
    await using east = await RegionHome.makeFor(user, SMALL_REGION)
    await using west = await RegionHome.makeFor(user, SMALL_REGION)
    west.environment.BOREALIS_REGION = WEST
    await Promise.all([east.up(), west.up()])
    await pairThrough(relay, east, west)
    await Promise.all([east, west].map((home) => succeeds(home, 'account', 'create', 'team')))
    east.environment.BOREALIS_ACCOUNT = 'team'
    await succeeds(east, 'cluster', 'create', 'shop', '--readers', '0')
    await succeeds(east, 'global', 'create', 'world', 'shop')
    assert.notEqual((await west.borealis('global', 'add', 'world', 'standby')).status, 0)
    west.environment.BOREALIS_ACCOUNT = 'team'
    await succeeds(west, 'global', 'add', 'world', 'standby')
    await succeeds(east, 'psql', 'shop', '-c', "CREATE TABLE news AS SELECT 'arrived' AS word")
    const shows = async () => /arrived/.test((await west.borealis('psql', 'standby', '-c', 'TABLE news')).output)
    await until('the secondary shows the row', shows, 60_000)
    await assertRefused(west, ['remove', EAST], /global cluster world .* remove that first/)
    await assertRefused(west, ['join', await invite(east, '--witness')], /cannot be limited .* global cluster world/)
    const calls = readFileSync(logFile(homeAt(east.root), 'api-calls'), 'utf8')
    for (const name of ['global.primary', 'global.exchange', 'log.beginCopy']) assert(calls.includes(`"${name}"`), name)
  })
})
