// e2e: if-time
/** Shipping between real regions, through interruptions, kills and the limit of the kept log. */
import assert from 'node:assert/strict'
import { existsSync, readdirSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { homeAt, keptLogFolder } from '../../../src/host/home/home.ts'
import { GlobalDatabase, PATIENCE_MS, POSTGRES, type Side } from '../../support/global/global-database.ts'
import { until } from '../../support/harness/waiting.ts'
import { findPlainText } from '../../support/security/plain-text.ts'

const KEPT_LOG_MIB = 8
const SECRET = 'only-in-memory'

describe('a secondary in another region', () => {
  let database: GlobalDatabase
  let written = 0

  const spoolFiles = (): string[] => {
    const folder = keptLogFolder(homeAt(database.primary.home.root))
    return existsSync(folder)
      ? readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => /\d-\d/.test(name))
      : []
  }
  const onPrimary = (sql: string) => database.ask(() => database.connectTo(database.primary), sql)
  const copies = (side: Side) => database.reseedsOf(side)

  /** Writes rows of 200 bytes that hardly compress. */
  async function write(rows: number): Promise<void> {
    const filler = `'${SECRET}' || (SELECT string_agg(md5(id || '-' || part), '') FROM generate_series(1, 5) part)`
    const ids = `generate_series(${-written - rows}, ${-written - 1}) id`
    await onPrimary(`INSERT INTO ledger SELECT id, ${filler} FROM ${ids} ON CONFLICT DO NOTHING`)
    written += rows
  }

  async function untilEqual(): Promise<void> {
    const sql = "SELECT count(*) || ' ' || coalesce(sum(hashtext(id || filler)), 0) AS sum FROM ledger"
    const [expected] = await onPrimary(sql)
    const secondary = () => database.connectTo(database.secondary)
    await database.ask(secondary, sql, ([found]) => found?.sum === expected?.sum)
  }

  async function killAndStart({ home }: Side, meanwhile: () => Promise<unknown>): Promise<void> {
    process.kill((await home.status()).pid, 'SIGKILL')
    await meanwhile()
    await until('the region starts again', () => home.up().catch(() => false as const), PATIENCE_MS)
  }

  before(async () => {
    const environment = { BOREALIS_KEPT_LOG_MIB: `${KEPT_LOG_MIB}` }
    database = await GlobalDatabase.start(POSTGRES, {
      environment,
      roundTripMs: 80,
      upArguments: ['--no-demo', '--copies', '1'],
    })
    await database.explaining(() => database.create())
  })
  after(() => database?.[Symbol.asyncDispose]())

  it('is encrypted with a key of its own region', async () => {
    for (const { home, cluster, region } of [database.primary, database.secondary]) {
      const { DBClusters } = await home.api((rds) => rds.describeDBClusters({ DBClusterIdentifier: cluster }))
      assert.match(DBClusters?.[0]?.KmsKeyId ?? '', new RegExp(`^arn:aws:kms:${region}:`))
    }
  })

  it('catches up from an encrypted spool after a silent network and a kill of the primary, over a slow line', () =>
    database.explaining(async () => {
      const { primary, secondary, regions } = database
      regions.relay.cut('silent')
      await write(5000)
      await until('the log is in the spool', () => spoolFiles().length > 0, PATIENCE_MS)
      assert.deepEqual(findPlainText(SECRET, keptLogFolder(homeAt(primary.home.root))).found, [])
      const session = await database.connectTo(primary)
      await killAndStart(primary, () => session.query("INSERT INTO ledger VALUES (0, 'without a region')"))
      session.destroy()
      regions.relay.bytesPerSecond = 200_000
      regions.relay.heal()
      await untilEqual()
      regions.relay.bytesPerSecond = Number.POSITIVE_INFINITY
      await until('the spool is empty', () => spoolFiles().length === 0, PATIENCE_MS)
      assert.deepEqual([await copies(primary), await copies(secondary)], [[], []])
    }))

  it('catches up at 1 Mbit/s and 300 ms, with about the bytes that it needs on a fast link', (t) =>
    database.explaining(async () => {
      const { relay } = database.regions
      const shippedBytes = async (): Promise<number> => {
        const { bytes } = relay
        await write(10_000)
        await onPrimary('CHECKPOINT')
        await write(1)
        await untilEqual()
        return relay.bytes - bytes
      }
      const fast = await shippedBytes()
      Object.assign(relay, { bytesPerSecond: 125_000, roundTripMs: 300 })
      const slow = await shippedBytes().finally(() =>
        Object.assign(relay, { bytesPerSecond: Number.POSITIVE_INFINITY, roundTripMs: 80 }),
      )
      t.diagnostic(`${slow} bytes instead of ${fast}`)
      assert(slow < 1.3 * fast, `${slow} bytes instead of ${fast}`)
      assert.deepEqual(await copies(database.secondary), [])
    }))

  it('continues after a kill of its own region', () =>
    database.explaining(async () => {
      await killAndStart(database.secondary, () => write(2000))
      await untilEqual()
      assert.deepEqual(await copies(database.secondary), [])
    }))

  it('is copied anew beyond the limit of the kept log, also through an interruption, and events say so', () =>
    database.explaining(async () => {
      const { primary, secondary, regions } = database
      regions.relay.cut()
      await write(80_000)
      const [event] = await until(
        'there is an event',
        async () => {
          const found = await copies(primary)
          return found.length > 0 && found
        },
        PATIENCE_MS,
      )
      assert.match(event ?? '', new RegExp(`in local-2 .* its limit of ${KEPT_LOG_MIB} MiB`))
      await until('the spool is empty', () => spoolFiles().length === 0, PATIENCE_MS)
      regions.relay.bytesPerSecond = 4_000_000
      regions.relay.heal()
      const { bytes } = regions.relay
      await until('the copy has begun', () => regions.relay.bytes > bytes + 2_000_000, PATIENCE_MS)
      regions.relay.cut()
      await write(100)
      regions.relay.heal()
      await untilEqual()
      assert.deepEqual([(await copies(primary)).length, (await copies(secondary)).length], [1, 1])
    }))
})
