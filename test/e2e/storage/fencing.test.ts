// e2e: if-time
/** Storage leases with real instances of both engines: a replaced writer answers nothing once the next one accepts writes. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { engineNamed } from '../../../src/engine/engines.ts'
import { volumeName } from '../../../src/protocol/lsn.ts'
import { issueServer, replicationName } from '../../../src/system/crypto/certificates.ts'
import { isAlive } from '../../../src/system/process/process-identity.ts'
import { MysqlClient } from '../../support/engines/mysql-client.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { authority } from '../../support/engines/postgres-instance.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { InstanceProcess, newSecrets } from '../../support/region/instance-process.ts'
import { engineProcesses, identities, signalAll } from '../../support/region/instance-processes.ts'
import { ProcessFleet } from '../../support/storage/process-fleet.ts'

const SERVER_NAME = 'writer.example'
const ANSWER_MS_MAX = 60_000
/** Longer than a lease, and than the wait for its end. */
const LONGER_THAN_LEASE_MS = 4000

process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import=${new URL('./blocked-thread.ts', import.meta.url)}`

interface Session {
  query(statement: string): Promise<unknown>
}

const ENGINES = {
  postgres: { skip: false, table: 't', connect: (instance: InstanceProcess): Promise<Session> => instance.connect() },
  mysql: {
    skip: (await mysqlProblem()) ?? false,
    table: 'app.t',
    connect: ({ address, settings: { master } }: InstanceProcess): Promise<Session> =>
      MysqlClient.connect({
        ...{ ...address, user: master.name, password: master.password, ca: authority.certificate },
        ...{ serverName: SERVER_NAME, connectMsMax: ANSWER_MS_MAX, answerMsMax: ANSWER_MS_MAX },
      }),
  },
}

const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  )

/** Reads until the session ends. @returns when the last answer arrived */
async function lastAnswerMs(session: Session): Promise<number> {
  let lastMs = 0
  for (; await succeeds(session.query('SELECT 1')); await pause(2)) lastMs = performance.now()
  return lastMs
}

for (const [name, { skip, table, connect }] of Object.entries(ENGINES)) {
  describe(`a writer of ${name} with a storage lease`, { skip: whyNoMount() ?? skip }, () => {
    let fleet: ProcessFleet
    let writer: InstanceProcess
    let next: InstanceProcess

    before(async () => {
      fleet = await ProcessFleet.start('zones', {})
      const engine = engineNamed(name)
      const volume = volumeName(await fleet.client().volumes.create())
      const secrets = newSecrets()
      const create = (instanceName: string): InstanceProcess => {
        const instance = new InstanceProcess(
          { fleet, volume, version: engine.versions.select().name },
          instanceName,
          secrets,
        )
        const names = [instance.settings.address, SERVER_NAME, replicationName(volume)] as const
        const credentials = issueServer(authority, names, { nowMs: Date.now(), days: 1 })
        Object.assign(instance.settings, { engine: engine.name, memoryMib: 192, database: 'app', ...credentials })
        return instance
      }
      writer = create('one')
      next = create('two')
    })

    after(async () => {
      for (const zone of fleet?.processes ?? []) zone.thaw()
      for (const instance of [writer, next]) await instance?.remove()
      await fleet?.stop()
    })

    const freezeStorage = (): void => {
      for (const zone of fleet.processes.slice(1)) zone.freeze()
    }

    /** Starts the other instance as the writer, and tries to write from the beginning. @returns when a write was acknowledged */
    async function replaceWriter(): Promise<number> {
      ;[writer, next] = [next, writer]
      await writer.start({ lease: {} })
      const write = async () => (await connect(writer)).query(`INSERT INTO ${table} VALUES (1)`)
      await until('a write succeeds', () => succeeds(write()), ANSWER_MS_MAX)
      const writtenMs = performance.now()
      assert.notEqual((await writer.available()).soleWriter, null)
      return writtenMs
    }

    it('is a writer of a single host at first, whose sessions wait for storage', async () => {
      await writer.start({})
      await writer.available()
      const session = await connect(writer)
      await session.query(`CREATE TABLE ${table} (id int)`)
      freezeStorage()
      const written = session.query(`INSERT INTO ${table} VALUES (1)`)
      await pause(LONGER_THAN_LEASE_MS)
      await fleet.startAll()
      await written
    })

    it('gets its lease by a command, and keeps it while it is idle, loses a zone and replaces its file server', async () => {
      const session = await connect(writer)
      writer.ask({ do: 'lease', lease: {} })
      await writer.until('leased', ({ hasLease, storage }) => hasLease === true && storage === 'ok')
      writer.ask({ do: 'replace' })
      const { replacements } = await writer.until('patched', ({ replacements }) => replacements.count === 1)
      assert.equal(replacements.problem, null)
      fleet.processes[0]?.freeze()
      await pause(LONGER_THAN_LEASE_MS)
      await fleet.startAll()
      await session.query(`INSERT INTO ${table} VALUES (1)`)
    })

    it('ends idle sessions without a quorum, and its next run waits for storage', async (context) => {
      const lastMs = lastAnswerMs(await connect(writer))
      const frozenMs = performance.now()
      freezeStorage()
      assert.equal(await writer.ended(), 1)
      context.diagnostic(`the last answer came ${Math.round((await lastMs) - frozenMs)} ms after the storage was lost`)
      await writer.start({ lease: {} })
      await writer.until('waiting', ({ state, storage }) => state === 'opening' && storage === 'waiting')
      await pause(LONGER_THAN_LEASE_MS)
      await fleet.startAll()
      await writer.available()
    })

    for (const hung of [['serverPid'], ['pid'], ['pid', 'serverPid']] as const) {
      const parts = hung.map((each) => (each === 'pid' ? 'supervisor' : 'file server')).join(' and ')
      it(`answers nothing once the next one writes, with a hung ${parts}`, async () => {
        const report = await writer.available()
        const lastMs = lastAnswerMs(await connect(writer))
        const stopped = identities(hung.map((each) => report[each]))
        signalAll(stopped, 'SIGSTOP')
        const writtenMs = await replaceWriter()
        // An engine that still runs would answer meanwhile. One that was killed may wait for its file server.
        await pause(500)
        signalAll(stopped, 'SIGKILL')
        assert((await lastMs) < writtenMs)
        await next.remove()
      })
    }

    it('keeps its lease while its main threads are blocked, but not after the next one has opened the volume', async () => {
      const { pid, serverPid } = await writer.available()
      const session = await connect(writer)
      const both = identities([pid, serverPid])
      // The threads start in the background.
      await pause(LONGER_THAN_LEASE_MS)
      for (const blocked of name === 'postgres' ? [both.slice(0, 1), both.slice(1)] : [both]) {
        signalAll(blocked, 'SIGWINCH')
        await pause(LONGER_THAN_LEASE_MS)
        await session.query(`INSERT INTO ${table} VALUES (1)`)
        const { reports } = writer
        await until('it reports again', () => writer.reports > reports)
      }
      const lastMs = lastAnswerMs(session)
      const blocking = setInterval(() => signalAll(both, 'SIGWINCH'), 100)
      const writtenMs = await replaceWriter().finally(() => clearInterval(blocking))
      assert((await lastMs) < writtenMs)
      await next.remove()
    })

    it('ends after its whole host was frozen', async (context) => {
      const session = await connect(writer)
      const { pid, serverPid, enginePid } = await writer.available()
      const all = [...identities([pid, serverPid]), ...engineProcesses(enginePid)]
      signalAll(all, 'SIGSTOP')
      const lastMs = lastAnswerMs(session)
      await replaceWriter().finally(() => signalAll(all, 'SIGCONT'))
      const wokenMs = performance.now()
      context.diagnostic(`it answered for ${Math.max(0, Math.round((await lastMs) - wokenMs))} ms after waking`)
      await until('its processes have ended', () => !all.some(isAlive))
      await next.remove()
    })

    it('does not wait for a writer that is known to have ended', async () => {
      const { soleWriter } = await writer.available()
      assert(soleWriter !== null)
      await writer.kill()
      await next.start({ lease: { ended: soleWriter } })
      const opened = await next.until('open', ({ state }) => state !== 'opening')
      assert.notEqual(opened.soleWriter, null)
    })

    it('exits when it crashes while its supervisor waits for the mount', { timeout: ANSWER_MS_MAX }, async () => {
      for (const instance of [writer, next]) await instance.remove()
      await writer.start({})
      await writer.available()
      freezeStorage()
      process.kill(writer.pid, 'SIGURG')
      await pause(500)
      await writer.kill()
    })
  })
}
