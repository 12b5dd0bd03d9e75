/** Commits of a writer while the copies of a lost zone are rebuilt on other hosts, relative to before */
import { parseArgs } from 'node:util'
import type { RegionStatus } from '../src/region/status/region-status.ts'
import { pause } from '../test/support/harness/waiting.ts'
import { isComplete, type RegionHost } from '../test/support/hosts/hosts-region.ts'
import { WriterSessions } from '../test/support/hosts/writer-sessions.ts'
import { createHosts, startRegion } from './hosts/three-hosts.ts'
import { whole } from './options.ts'
import type { Bench } from './table.ts'

const HOSTS = 4
const MEMORY_MIB = 256
const CLIENTS = 4
const LIMITS = { connectMsMax: 30_000, answerMsMax: 300_000 }
/** The rows that clients update. They fit into the engine's memory. */
const HOT_ROWS = 10_000
/** Bytes that cannot be compressed: 16 hashes make a row of 1 KiB. */
const FILLER = `(SELECT string_agg(sha512(int4send(i)), '') FROM generate_series(16 * n, 16 * n + 15) i)`
const FILL_MIB = 50
const BEFORE = 'before the loss'

interface Phase {
  readonly name: string
  readonly fromMs: number
  readonly toMs: number
}

async function fill(sessions: WriterSessions, host: RegionHost, mib: number): Promise<void> {
  await sessions.query(host, `CREATE TABLE hot AS SELECT id, 0 AS count FROM generate_series(1, ${HOT_ROWS}) id`)
  await sessions.query(host, 'ALTER TABLE hot ADD PRIMARY KEY (id)')
  await sessions.query(host, 'CREATE TABLE cold (bytes bytea) WITH (autovacuum_enabled = false)')
  for (let done = 0; done < mib; done += FILL_MIB)
    await sessions.query(host, `INSERT INTO cold SELECT ${FILLER} FROM generate_series(1, ${FILL_MIB * 1024}) n`)
  await sessions.query(host, 'CHECKPOINT')
}

/** @param commitsMs gets the time of each commit @returns a function that ends the clients */
function startClients(sessions: WriterSessions, host: RegionHost, commitsMs: number[]): () => Promise<void> {
  let isWanted = true
  const runClient = async (): Promise<void> => {
    const session = await sessions.open(host)
    for (; isWanted; commitsMs.push(performance.now()))
      await session.query(`UPDATE hot SET count = count + 1 WHERE id = ${1 + Math.floor(Math.random() * HOT_ROWS)}`)
    session.close()
  }
  const ended = Promise.all(Array.from({ length: CLIENTS }, runClient))
  ended.catch(() => {})
  return async () => {
    isWanted = false
    await ended
  }
}

/** Asks for the status once a second, in every phase, so that this costs all of them the same. */
async function phase(name: string, host: RegionHost, isOver: (status: RegionStatus, ms: number) => boolean) {
  const fromMs = performance.now()
  while (!isOver(await host.home.status(), performance.now() - fromMs)) {
    if (performance.now() - fromMs > LIMITS.answerMsMax) throw new Error(`"${name}" does not end`)
    await pause(1000)
  }
  return { name, fromMs, toMs: performance.now() }
}

function rowOf({ name, fromMs, toMs }: Phase, commitsMs: readonly number[]) {
  const times = [fromMs, ...commitsMs.filter((ms) => ms >= fromMs && ms < toMs), toMs]
  const pauseMsMax = times.reduce((longest, ms, i) => Math.max(longest, ms - (times[i - 1] ?? ms)), 0)
  return { name, values: [((times.length - 2) * 1000) / (toMs - fromMs), pauseMsMax, (toMs - fromMs) / 1000] }
}

export const run: Bench = async ({ args, log }) => {
  const { values } = parseArgs({ args: [...args], options: { mib: { type: 'string' }, seconds: { type: 'string' } } })
  const mib = whole('mib', values.mib, 1000)
  const steadyMs = whole('seconds', values.seconds, 20) * 1000
  await using region = await createHosts(MEMORY_MIB, HOSTS)
  log('starting a region')
  const { instances } = await startRegion(region, 'postgres', 0)
  const [writer, lost] = [region.host(instances[0]!.machine), region.host(2)]
  const sessions = await WriterSessions.of(writer, LIMITS)
  log(`loading ${mib} MiB`)
  await fill(sessions, writer, mib)
  const commitsMs: number[] = []
  const stopClients = startClients(sessions, writer, commitsMs)
  const measure = async (name: string, isOver: Parameters<typeof phase>[2]): Promise<Phase> => {
    const measured = await phase(name, writer, isOver)
    const [rate, pauseMs, seconds] = rowOf(measured, commitsMs).values.map(Math.round)
    log(`${name}: ${rate} commits/s for ${seconds} s, longest pause ${pauseMs} ms`)
    return measured
  }
  const nodesOf = ({ storageNodes }: RegionStatus, state: string) =>
    storageNodes.filter((each) => each.zone === 'b' && each.state === state).map(({ id }) => id)
  // Nodes still write the layers of the load.
  await measure('settling', (_, ms) => ms > steadyMs)
  const phases = [await measure(BEFORE, (_, ms) => ms > steadyMs)]
  const former = nodesOf(await writer.home.status(), 'running')
  await lost.machine.powerOff()
  await measure('losing a host', (status) => nodesOf(status, 'running').length === 0)
  phases.push(await measure('four copies', (status) => nodesOf(status, 'running').length > 0))
  const isRebuilt = (status: RegionStatus) => !nodesOf(status, 'unreachable').some((id) => former.includes(id))
  phases.push(await measure('rebuild', isRebuilt), await measure('rebuilt', (_, ms) => ms > steadyMs))
  await lost.machine.powerOn()
  await lost.up()
  phases.push(await measure('return of the copies', isComplete))
  await stopClients()
  const [sum] = await sessions.query(writer, 'SELECT sum(count)::int AS id FROM hot')
  if (sum !== commitsMs.length) throw new Error(`${commitsMs.length} commits were acknowledged, and ${sum} exist`)
  await writer.borealis('volume', 'check', 'demo')
  return [
    {
      title: 'PostgreSQL on four hosts, of which the only one of zone b loses power and returns',
      compared: 'phases of one run; every commit was found afterwards, and all copies were equal',
      settings: { clients: CLIENTS, transaction: 'UPDATE of one row', 'other data': `${mib} MiB` },
      columns: [
        { name: 'commits', unit: '1/s' },
        { name: 'longest pause', unit: 'ms' },
        { name: 'duration', unit: 's' },
      ],
      ratio: { column: 'commits', baseline: BEFORE, better: 'higher' },
      rows: phases.map((each) => rowOf(each, commitsMs)),
      notes: ['All hosts share the processors and the disk, so the lost one leaves its share to the others.'],
    },
  ]
}
