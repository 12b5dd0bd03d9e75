/** Latency and throughput of the API's describe calls, and their effect on a database under load */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { Agent } from 'node:http'
import { join } from 'node:path'
import type { Signing } from '../test/support/api/signed-request.ts'
import { besideLoad } from './api/beside-load.ts'
import { repeated } from './api/requests.ts'
import type { Bench, BenchRow, BenchTable } from './table.ts'

const CLUSTERS = 40
const INSTANCES = 200
const CLIENTS = 16
const WARM_MS = 1500
const MEASURE_MS = 5000

const REQUESTS = [
  { name: 'one cluster', form: 'Action=DescribeDBClusters&Version=2014-10-31&DBClusterIdentifier=cluster-7' },
  { name: 'all 40 clusters', form: 'Action=DescribeDBClusters&Version=2014-10-31' },
  { name: 'one instance', form: 'Action=DescribeDBInstances&Version=2014-10-31&DBInstanceIdentifier=instance-7' },
  { name: '100 of 200 instances', form: 'Action=DescribeDBInstances&Version=2014-10-31' },
] as const

const answerOf = async <T>(server: ChildProcess): Promise<T> => (await once(server, 'message'))[0] as T

async function cpuMicros(server: ChildProcess): Promise<number> {
  const answer = answerOf<{ cpuMicros: number }>(server)
  server.send({})
  return (await answer).cpuMicros
}

interface Load {
  readonly api: Signing
  readonly server: ChildProcess
  readonly agent: Agent
  readonly form: string
  readonly clients: number
}

interface Measured {
  readonly latenciesMs: readonly number[]
  readonly perSecond: number
  readonly cpuMs: number
}

async function measure({ api, server, agent, form, clients }: Load): Promise<Measured> {
  const { send } = await repeated({ api, agent, form })
  const run = async (forMs: number): Promise<number[]> => {
    const end = performance.now() + forMs
    const latencies: number[] = []
    const client = async (): Promise<void> => {
      while (performance.now() < end) latencies.push(await send())
    }
    await Promise.all(Array.from({ length: clients }, client))
    return latencies
  }
  await run(WARM_MS)
  const before = await cpuMicros(server)
  const startedMs = performance.now()
  const latenciesMs = (await run(MEASURE_MS)).sort((a, b) => a - b)
  const seconds = (performance.now() - startedMs) / 1000
  const cpuMs = ((await cpuMicros(server)) - before) / 1000 / latenciesMs.length
  return { latenciesMs, perSecond: latenciesMs.length / seconds, cpuMs }
}

const quantile = (sorted: readonly number[], share: number): number =>
  sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? 0

async function describing(log: (line: string) => void): Promise<BenchTable[]> {
  const server = fork(join(import.meta.dirname, 'api', 'server-main.ts'), [`${CLUSTERS}`, `${INSTANCES}`])
  const agent = new Agent({ keepAlive: true, maxSockets: CLIENTS })
  try {
    const api = await answerOf<Signing>(server)
    const rows: BenchRow[] = []
    for (const clients of [1, CLIENTS]) {
      for (const { name, form } of REQUESTS) {
        log(`${name}, ${clients} clients`)
        const { latenciesMs, perSecond, cpuMs } = await measure({ api, server, agent, form, clients })
        const [p50, p99] = [quantile(latenciesMs, 0.5), quantile(latenciesMs, 0.99)]
        rows.push({
          name: `${name}, ${clients} client${clients > 1 ? 's' : ''}`,
          values: [p50, p99, perSecond, cpuMs, 1000 / cpuMs],
        })
      }
    }
    return [
      {
        title: `The API, with ${CLUSTERS} clusters and ${INSTANCES} instances`,
        compared: 'descriptions of one resource and of many, with one and with sixteen clients',
        settings: { clusters: CLUSTERS, instances: INSTANCES, seconds: MEASURE_MS / 1000, signatures: 'verified' },
        columns: [
          { name: 'p50', unit: 'ms' },
          { name: 'p99', unit: 'ms' },
          { name: 'requests', unit: '1/s' },
          { name: 'processor', unit: 'ms/request' },
          { name: 'per core', unit: '1/s' },
        ],
        ratio: { column: 'processor', baseline: 'one cluster, 1 client', better: 'lower' },
        rows,
        notes: [
          'the API and the control plane, on fake hosts, run in one process, the clients in another',
          '"per core" is derived from the processor time of the server, so other load on the machine does not matter',
        ],
      },
    ]
  } finally {
    agent.destroy()
    server.disconnect()
  }
}

const PARTS = { describing, 'beside-load': besideLoad } as const

/** Runs the named part, or both. */
export const run: Bench = async ({ args: [part], log }) => {
  if (part === undefined) return [...(await describing(log)), ...(await besideLoad(log))]
  if (!Object.hasOwn(PARTS, part))
    throw new Error(`unknown part ${part}, must be one of ${Object.keys(PARTS).join(', ')}`)
  return PARTS[part as keyof typeof PARTS](log)
}
