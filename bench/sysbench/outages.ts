/** Kills the writer of a MySQL cluster under load, and measures the time until the next write, with its phases. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Query, withSession } from '../../src/engine/mysql/sql/session.ts'
import { ADMINISTRATOR } from '../../src/engine/mysql/sql/user-names.ts'
import { pause, until } from '../../test/support/harness/waiting.ts'
import { identities, signalAll } from '../../test/support/region/instance-processes.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { type Probed, WriteProbe } from '../cluster/write-probe.ts'
import { FailoverWatch, type Timeline } from '../failover/timeline.ts'
import { DATABASE, findSysbench, runSysbench, type Target } from './program.ts'
import type { SysbenchSettings } from './settings.ts'

const CLUSTER = 'demo'
const SCRIPT = 'oltp_write_only'
/** Until the redo log has the length that it keeps. */
const LOADED_MS = 10_000
const OUTAGE_MS_MAX = 240_000
const SESSION_MS_MAX = 600_000
const PROBE_LOAD = { clients: 2, pauseMs: 5, reconnectMs: 20 }

export interface MysqlOutages {
  readonly outagesMs: readonly number[]
  readonly timelines: readonly Timeline[]
  readonly lost: number
  readonly acknowledged: number
}

const runFolder = (home: RegionHome, instance: string): string => join(home.root, 'instances', instance, 'run')

const targetOf = (home: RegionHome, instance: string): Target => ({
  socket: join(runFolder(home, instance), 'mysql.sock'),
  user: ADMINISTRATOR,
})

/** A session for the probe. */
async function connect(home: RegionHome, name: string): Promise<Probed> {
  const ready = Promise.withResolvers<Query>()
  const ended = Promise.withResolvers<void>()
  withSession(runFolder(home, name), SESSION_MS_MAX, async (query) => {
    await query(`USE ${DATABASE}`)
    ready.resolve(query)
    await ended.promise
  }).catch(ready.reject)
  const query = await ready.promise
  return {
    query: async (text, values = []) => ({
      rows: await query(text.replaceAll(/\$(\d)/g, (_, n) => `${values[n - 1]}`)),
    }),
    drop: () => ended.resolve(),
  }
}

/** Phases of the server's start, from its error log, in ms since the first one. */
function startPhases(home: RegionHome, instance: string): string {
  const text = readFileSync(join(home.root, 'instances', instance, 'logs', 'mysql-error.log'), 'utf8')
  const lines = text.slice(text.lastIndexOf('starting as process')).split('\n')
  const times = lines.flatMap((line) => {
    const [, time, what] = /^(\S+Z) \d+ \[\w+\] \[MY-\d+\] \[\w+\] (.*)/.exec(line) ?? []
    return time === undefined || what === undefined ? [] : [{ ms: Date.parse(time), what: what.slice(0, 60) }]
  })
  const firstMs = times[0]?.ms ?? 0
  return times.map(({ ms, what }) => `${ms - firstMs} ${what}`).join('\n  ')
}

export async function mysqlOutages(settings: SysbenchSettings): Promise<MysqlOutages> {
  const { log, outages, tables, rows, memoryMib } = settings
  const clients = Math.min(...settings.clients)
  const sysbench = await findSysbench(log)
  await using home = await RegionHome.make(['--engine', 'mysql', '--memory-mib', `${memoryMib}`, '--readers', '1'])
  await home.up()
  // Clients that ask the region for the writer, or start sysbench again and again, would take half of two cores from a recovery.
  let { name } = await home.writer(CLUSTER)
  let outage = Promise.resolve(0)
  await withSession(runFolder(home, name), SESSION_MS_MAX, async (query) => {
    await query(`CREATE DATABASE ${DATABASE}`)
    await query(`CREATE TABLE ${DATABASE}.probe (client int, number int, PRIMARY KEY (client, number))`)
  })
  await runSysbench(sysbench, targetOf(home, name), 'prepare', { script: SCRIPT, clients: 2, tables, rows })
  log('loaded')
  const end = new AbortController()
  const load = (async () => {
    while (!end.signal.aborted) {
      await outage.catch(() => {})
      const options = { script: SCRIPT, clients, tables, rows, signal: end.signal }
      await runSysbench(sysbench, targetOf(home, name), 'run', options).catch(() => {})
      await pause(100)
    }
  })()
  const probe = new WriteProbe(() => connect(home, name), PROBE_LOAD)
  const outagesMs: number[] = []
  const timelines: Timeline[] = []
  try {
    for (let round = 0; round < outages; round++) {
      await until(
        'writer and reader are available',
        async () =>
          (await home.status()).instances.every(
            ({ state, role, lagMs }) => state === 'available' && (role === 'writer' || lagMs !== null),
          ),
        OUTAGE_MS_MAX,
      )
      await pause(LOADED_MS)
      const writer = await home.writer(CLUSTER)
      const reader = (await home.status()).instances.find(({ role }) => role === 'reader')
      const watch = new FailoverWatch(home, CLUSTER, writer)
      name = reader?.name ?? name
      outage = probe.outage(() => signalAll(identities([writer.pid]), 'SIGKILL'), OUTAGE_MS_MAX)
      const outageMs = await outage
      outagesMs.push(outageMs)
      timelines.push(await watch.end(outageMs))
      log(`writer killed: ${Math.round(outageMs)} ms; ${JSON.stringify(timelines.at(-1))}`)
      if (process.env.BOREALIS_DEBUG === '1') log(`  ${startPhases(home, name)}`)
    }
  } finally {
    end.abort()
    await Promise.all([probe.stop(), load])
  }
  const last = await connect(home, name)
  try {
    return { outagesMs, timelines, ...(await probe.lost(last)) }
  } finally {
    last.drop()
  }
}
