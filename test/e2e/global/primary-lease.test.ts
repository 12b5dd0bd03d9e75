// e2e: if-time
/** Real instances of both engines enforce a primary lease. The test plays the region, whose clock is the same as theirs. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import { engineNamed } from '../../../src/engine/engines.ts'
import { writerSettings } from '../../../src/instance/messages/promotion-messages.ts'
import { PRIMARY_FENCE_MS } from '../../../src/protocol/lease-terms.ts'
import { volumeName } from '../../../src/protocol/lsn.ts'
import { replicationName } from '../../../src/system/crypto/certificates.ts'
import { childrenOf, isAlive, signal } from '../../../src/system/process/processes.ts'
import { bootTimeMs } from '../../../src/system/time/boot-clock.ts'
import { openFleet } from '../../../src/volume/tcp-fleet.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { MASTER, POSTGRES, type Session } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { InstanceProcess, newSecrets } from '../../support/region/instance-process.ts'
import { ProcessFleet } from '../../support/storage/process-fleet.ts'

const HOUR_MS = 3_600_000
const LEASE_MS = 4000

/** @returns the end of the lease */
async function grant(instance: InstanceProcess, leftMs: number | null): Promise<number> {
  const { reports } = instance
  const { primaryLease } = await instance.until('reporting', () => instance.reports > reports)
  const { clock, atMs } = primaryLease ?? assert.fail()
  instance.ask({ do: 'primary-lease', grant: { clock, atMs, leftMs } })
  await instance.until('granted', (report) => report.primaryLease?.appliedAtMs === atMs)
  return atMs + (leftMs ?? 0)
}

/** @returns the time at which the last acknowledged insert was sent */
async function insertUntilEnd(session: Session, lateMs: number): Promise<number> {
  let lastMs = 0
  for (let sentMs = bootTimeMs(); sentMs < lateMs; sentMs = bootTimeMs()) {
    if (!(await session.query('INSERT INTO t VALUES (1)').catch(() => false))) break
    lastMs = sentMs
    await pause(10)
  }
  session.destroy()
  return lastMs
}

for (const engine of [POSTGRES, MYSQL])
  describe(`a writer of ${engine.name} with a primary lease`, {
    skip: (engine === MYSQL && (await mysqlProblem())) || false,
  }, () => {
    const kind = engineNamed(engine === MYSQL ? 'mysql' : 'postgres')
    const settings = {
      engine: kind.name,
      database: MASTER.database,
      master: { name: MASTER.user, password: MASTER.password },
      memoryMib: 256,
    }
    let fleet: ProcessFleet
    let writer: InstanceProcess
    let reader: InstanceProcess
    const connect = ({ settings: { address, port, volume, authorityCertificate: ca } } = writer) =>
      engine.connect({ address, port, ca, name: replicationName(volume) })

    async function write(instance = writer): Promise<void> {
      const session = await connect(instance)
      await session.query('CREATE TABLE IF NOT EXISTS t (id int)').finally(() => session.destroy())
    }

    async function start(leftMs: number | null): Promise<void> {
      await writer.start({ ...settings, needsPrimaryLease: true })
      await grant(writer, leftMs)
      await writer.available()
      await write()
    }

    before(async () => {
      fleet = await ProcessFleet.start('zones')
      const storage = openFleet(fleet.registry)
      const place = { fleet, volume: volumeName(await storage.volumes.create()), version: kind.versions.select().name }
      storage.close()
      writer = new InstanceProcess(place, 'east-1', newSecrets())
      reader = new InstanceProcess(place, 'east-2', newSecrets())
    })
    afterEach(() => Promise.all([writer.remove(), reader.remove()]))
    after(() => fleet?.stop())

    it('starts no engine without a grant, and can be stopped meanwhile', async () => {
      await writer.start({ ...settings, needsPrimaryLease: true })
      await writer.until('serving its files', ({ epoch }) => epoch !== null)
      for (let i = 0; i < 2; i++) await grant(writer, 0)
      assert.deepEqual([writer.report?.state, writer.report?.primaryLease?.state], ['opening', 'waiting'])
      assert.equal(await writer.stop(), 0)
    })

    for (const frozen of [[], ['pid'], ['pid', 'serverPid']] as const)
      it(`acknowledges no commit after the lease, with ${frozen.length} of supervisor and file server frozen`, async () => {
        await start(null)
        const report = await writer.available()
        const session = await connect()
        // Such commits need neither the storage nor the file server.
        if (engine === POSTGRES) await session.query('SET synchronous_commit = off')
        await session.query('INSERT INTO t VALUES (1)')
        const processes = [report.enginePid!, ...childrenOf(report.enginePid!)]
        const untilMs = await grant(writer, LEASE_MS)
        for (const each of frozen) signal(report[each]!, 'SIGSTOP')
        const lateMs = untilMs + 3 * PRIMARY_FENCE_MS
        const inserting = insertUntilEnd(session, lateMs)
        await pause(lateMs - bootTimeMs())
        for (const each of frozen) signal(report[each]!, 'SIGCONT')
        const afterMs = (await inserting) - untilMs
        assert(afterMs < PRIMARY_FENCE_MS, `a commit began ${afterMs} ms after the lease`)
        await until('the instance has ended', () => !writer.isUp && !processes.some(isAlive))
      })

    if (engine !== POSTGRES) return

    it('keeps the lease when its engine restarts in place', async () => {
      await start(HOUR_MS)
      const { enginePid } = await writer.available()
      writer.ask({ do: 'crash', what: 'instance' })
      const after = await writer.until('restarted', (now) => now.state === 'available' && now.enginePid !== enginePid)
      assert.equal(after.primaryLease?.state, 'held')
    })

    it('is promoted in place only with a grant', async () => {
      await start(HOUR_MS)
      await reader.start({ ...settings, role: 'reader', primary: writer.address })
      await reader.until('promotable', ({ promotion, streaming }) => promotion === 'possible' && streaming === true)
      await writer.kill()
      reader.ask({ do: 'promote', settings: writerSettings({ ...reader.settings, run: 9, needsPrimaryLease: true }) })
      await pause(LEASE_MS)
      assert.equal(reader.report?.role, 'reader')
      await grant(reader, HOUR_MS)
      await reader.until('the writer', ({ role }) => role === 'writer')
      await write(reader)
    })
  })
