// e2e: release, alone
/**
 * `rds.global_db_rpo` and the status functions in two real regions. It waits for the limit of 20 s twice:
 *
 *   node --test [--test-name-pattern postgresql] test/e2e/global/global-rpo.test.ts
 */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { GlobalDatabase, PATIENCE_MS, POSTGRES, type Side } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { pause, until } from '../../support/harness/waiting.ts'

const RPO_MS = 20_000
/** The time that a writer may take to notice the limit, and a client to see its answer. */
const REACTION_MS = 2000
const GROUP = { DBClusterParameterGroupName: 'limited' }
const PARAMETER = { ParameterName: 'rds.global_db_rpo', ApplyMethod: 'immediate' } as const

const CASES = [
  { engine: POSTGRES },
  { engine: MYSQL },
  { engine: MYSQL, version: '8.0', skip: findCondaClient() === undefined && 'micromamba is not installed' },
]

for (const { engine, version, skip = false } of CASES)
  describe(`a global database of ${engine.name}${version ?? ''} with a limit of 20 s`, { skip }, () => {
    let database: GlobalDatabase
    const test = (title: string, body: () => Promise<void>) => it(title, () => database.explaining(body))
    const table = (name: string): string => (engine === POSTGRES ? `${name}()` : `mysql.${name}`)
    const ask = (side: Side, sql: string, accepts: (rows: unknown[][]) => boolean) =>
      database.ask(
        () => database.connectTo(side),
        sql,
        (rows) => accepts(rows.map(Object.values)),
      )
    const isHeld = async () =>
      /commits wait/.test((await database.primary.home.writer(database.primary.cluster)).reason ?? '')

    before(async () => {
      database = await GlobalDatabase.start(engine, { upArguments: ['--no-demo', '--copies', '1'], roundTripMs: 20 })
      await database.explaining(() => database.create(version))
      const { home, cluster } = database.primary
      const { EngineVersion } = await database.describe(database.primary)
      await home.api(async (rds) => {
        const { DBEngineVersions = [] } = await rds.describeDBEngineVersions({ Engine: engine.name, EngineVersion })
        const DBParameterGroupFamily = DBEngineVersions[0]?.DBParameterGroupFamily
        await rds.createDBClusterParameterGroup({ ...GROUP, DBParameterGroupFamily, Description: 'limits the loss' })
        const set = (ParameterValue: string) =>
          rds.modifyDBClusterParameterGroup({ ...GROUP, Parameters: [{ ...PARAMETER, ParameterValue }] })
        await assert.rejects(set('19'), /20-2147483647/)
        await set(`${RPO_MS / 1000}`)
        await rds.modifyDBCluster({ ...GROUP, DBClusterIdentifier: cluster, ApplyImmediately: true })
      })
      await reboot()
    })
    after(() => database[Symbol.asyncDispose]())

    async function reboot(): Promise<void> {
      const { home, cluster } = database.primary
      const { enginePid, name } = await home.writer(cluster)
      const request = () =>
        home.api((rds) => rds.rebootDBInstance({ DBInstanceIdentifier: name })).catch(() => false as const)
      await until('the reboot is accepted', request, PATIENCE_MS)
      const isBack = async () => {
        const now = await home.writer(cluster)
        return now.state === 'available' && now.enginePid !== enginePid
      }
      await until('the writer is back', isBack, PATIENCE_MS)
    }

    test('shows all members in both regions', async () => {
      for (const side of [database.primary, database.secondary]) {
        await ask(side, `SELECT * FROM ${table('aurora_global_db_status')}`, ([primary = [], secondary = []]) => {
          const isClose = secondary[3] !== null && Number(secondary[3]) >= 0 && Number(secondary[3]) < 5000
          return (
            primary[0] === 'local-1' &&
            Number(primary[3]) === (engine === POSTGRES ? -1 : 0) &&
            Number(secondary[1]) > 0 &&
            isClose
          )
        })
        await ask(side, `SELECT * FROM ${table('aurora_global_db_instance_status')}`, (rows) => {
          const shown = rows.map((row) => `${row[0]} ${row[1] === 'MASTER_SESSION_ID'} ${row[2]}`).join()
          return shown === 'shop-east-1 true local-1,shop-west-1 false local-2' && rows[1]?.at(-1) !== null
        })
      }
    })

    test('is not behind while it is idle', async () => {
      await until('commits are released', async () => !(await isHeld()), PATIENCE_MS)
      await pause(RPO_MS + REACTION_MS)
      assert.equal(await isHeld(), false)
    })

    test('stops acknowledging when the process of its region is dead, until the secondary has caught up', async () => {
      const { home } = database.primary
      await using load = database.load(database.primary)
      await load.commits()
      process.kill((await home.status()).pid, 'SIGKILL')
      const killedMs = Date.now()
      await pause(RPO_MS + 3 * REACTION_MS)
      const lastMs = Math.max(...load.acknowledged.values()) - killedMs
      console.log(`the last commit was acknowledged ${lastMs} ms after the region was killed`)
      assert(lastMs > RPO_MS / 2 && lastMs < RPO_MS + REACTION_MS)
      await home.up()
      await load.commits()
    })

    test('acknowledges nothing while it is cut off, also after a reboot, until the parameter is reset', async () => {
      const { primary, regions } = database
      // The status may still show the hold of the previous test.
      await until('commits do not wait', async () => !(await isHeld()), PATIENCE_MS)
      regions.relay.cut('silent')
      await until('commits wait', isHeld, PATIENCE_MS)
      await reboot()
      await using load = database.load(primary)
      await ask(primary, `SELECT * FROM ${table('aurora_global_db_status')}`, (rows) => Number(rows[1]?.[3]) > RPO_MS)
      await pause(REACTION_MS)
      assert.equal(load.acknowledged.size, 0)
      assert.match(await succeeds(primary.home, 'status'), /shop-east-1: commits wait/)
      const { Events = [] } = await primary.home.api((rds) => rds.describeEvents({ SourceType: 'db-instance' }))
      assert.match(Events.map(({ Message }) => Message).join('\n'), /Commits wait: .* 20 seconds/)
      await primary.home.api((rds) => rds.resetDBClusterParameterGroup({ ...GROUP, Parameters: [PARAMETER] }))
      await load.commits()
    })
  })
