// e2e: release, alone
/** A host that returns behind a slow link catches up, and counts for the loss of another host only then. */
import assert from 'node:assert/strict'
import { before, describe, it, type TestContext } from 'node:test'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { isComplete } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'

const ofThirdHost = ({ storageNodes }: RegionStatus) => storageNodes.filter(({ machine }) => machine === 'host-3')
const hasCaughtUp = (status: RegionStatus): boolean =>
  ofThirdHost(status).every(({ lagBytes, unreadyCopies }) => lagBytes === 0 && unreadyCopies?.length === 0)

describe('a host behind a slow link', { skip: await hostsProblem() }, async () => {
  const region = await suiteHosts(3)
  const first = () => region.host(1)
  const sql = (statement: string) => first().borealis('psql', 'demo', '-Atc', statement)
  const vdl = async (): Promise<number> => (await first().home.status()).clusters[0]!.volume.vdl!

  const metrics = () => first().metrics()

  before(async () => {
    await first().up()
    await region.grow()
    await sql('CREATE TABLE noise (bytes bytea)')
  })

  /** Writes rows of 1 KB while host 3 is off, and starts its machine behind a slow link. @returns the VDL before */
  async function fallBehind(rows: number, megabits: number): Promise<number> {
    const { machine } = region.host(3)
    const from = await vdl()
    await machine.powerOff()
    await sql(`INSERT INTO noise SELECT (SELECT string_agg(uuid_send(gen_random_uuid()), '') FROM generate_series(n, n + 63))
      FROM generate_series(1, ${rows}) n`)
    await sql('CHECKPOINT')
    const warns = ({ hostLossWarning }: RegionStatus) => hostLossWarning !== null
    await first().statusWhen('its nodes are missed', (status) => warns(status) && !hasCaughtUp(status))
    await machine.powerOn()
    await machine.limitLink(megabits)
    return from
  }

  async function checkBytes(t: TestContext, from: number, startMs: number): Promise<void> {
    const received = await region.host(3).machine.receivedBytes()
    // The status lags, so right after the checkpoint it can lack half of the log.
    const logBytes = (await vdl()) - from
    const seconds = Math.round((performance.now() - startMs) / 1000)
    t.diagnostic(
      `${seconds} s: received ${received} bytes in all, and stored ${logBytes} bytes of log on each of 2 nodes`,
    )
    assert.ok(received < 1.3 * 2 * logBytes)
  }

  it('catches up at 10 Mbit/s without receiving much more than it stores', async (t) => {
    const from = await fallBehind(2700, 10)
    const startMs = performance.now()
    await region.host(3).up()
    await first().statusWhen('it has caught up', hasCaughtUp)
    await checkBytes(t, from, startMs)
    await first().statusWhen('the region is complete', isComplete)
    assert.match(await metrics(), /^borealis_host_loss_stops_writes 0$/m)
  })

  it('is shown as behind at 1 Mbit/s, and lets commits continue after the loss of another host', async (t) => {
    const from = await fallBehind(2500, 1)
    const startMs = performance.now()
    const started = region.host(3).up()
    await first().statusWhen('it is behind', (status) => /copies on .* are behind/.test(status.hostLossWarning ?? ''))
    const [hosts, text, gauges] = await Promise.all([
      first().borealis('host', 'list'),
      first().borealis('status'),
      metrics(),
    ])
    assert.match(hosts, /losing host-1 or host-2 would stop writes; copies on c\d, c\d are behind/)
    assert.match(text, /^c\d .* \d+ [KM]iB \(1 copy behind\)$/m)
    assert.match(gauges, /^borealis_host_loss_stops_writes 1$/m)
    assert.match(gauges, /^borealis_storage_node_lag_bytes\{node="c\d"\} [1-9]/m)
    await started
    await region.host(2).machine.powerOff()
    await sql("INSERT INTO noise VALUES ('')")
    await checkBytes(t, from, startMs)
    assert.equal(await sql('SELECT count(*) FROM noise'), '5201')
  })
})
