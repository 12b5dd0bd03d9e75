/** Times the operations that replay log, each right after a load at saturation, and shortly before a checkpoint ends, until the first write. */
import { pause, until } from '../../test/support/harness/waiting.ts'
import { instanceProcesses, signalAll } from '../../test/support/region/instance-processes.ts'
import { type Peak, SAMPLE_MS, sysbenchOn } from './load.ts'
import type { Server } from './servers.ts'
import type { Setup } from './settings.ts'
import { type Side, serverOf } from './sides.ts'

const RECOVERY_MS_MAX = 300_000
/** Checkpoint cycles differ, so a later one may not reach the peak. */
const PEAK_SHARE = 0.85

export interface Recovery {
  readonly operation: string
  readonly replayBytes: number
  readonly seconds: number
}

let writes = 0

async function secondsToWrite(operate: () => Promise<Server>): Promise<number> {
  const startedMs = performance.now()
  const server = await operate()
  const isWritten = () => server.query(`CREATE ROLE probe_${++writes}`).then(Boolean, () => false)
  await until('a write', isWritten, RECOVERY_MS_MAX)
  return (performance.now() - startedMs) / 1000
}

async function nearPeak(server: Server, setup: Setup, peak: Peak, operate: () => Promise<Server>) {
  const end = new AbortController()
  const load = sysbenchOn(server, setup, 'run', { signal: end.signal }).catch(() => {})
  try {
    let replayBytes = 0
    for (let ms = 0; replayBytes < PEAK_SHARE * peak.replayBytes && ms < setup.seconds * 1000; ms += SAMPLE_MS) {
      await pause(SAMPLE_MS)
      const { end, redo } = await server.positions()
      replayBytes = end - redo
    }
    // Clients would take most of the machine from a clone, which in production has CPUs of its own.
    end.abort()
    return { replayBytes, seconds: await secondsToWrite(operate) }
  } finally {
    end.abort()
    await load
  }
}

export async function measureRecoveries({ home, server, store }: Side, setup: Setup, peak: Peak): Promise<Recovery[]> {
  if (home === undefined || store !== undefined) return []
  const writer = await home.writer()
  const reader = (await home.status()).instances.find(({ role }) => role === 'reader')
  const afterCommand = async (cluster: string, ...command: string[]): Promise<Server> => {
    await home.succeeds(...command)
    return serverOf(home, setup.engine, await home.writer(cluster))
  }
  const clone = await nearPeak(server, setup, peak, () => afterCommand('copy', 'cluster', 'branch', 'demo', 'copy'))
  await home.deleteCluster('copy')
  const crash = await nearPeak(server, setup, peak, async () => {
    signalAll(instanceProcesses(writer), 'SIGKILL')
    return serverOf(home, setup.engine, reader ?? writer)
  })
  const isAvailable = async () => (await home.status()).instances.every(({ state }) => state === 'available')
  await until('all instances are available', isAvailable, RECOVERY_MS_MAX)
  const seconds = await secondsToWrite(() => afterCommand('demo', 'backtrack', 'demo', peak.time.toISOString()))
  return [
    { operation: 'clone', ...clone },
    { operation: reader === undefined ? 'crash restart' : 'failover', ...crash },
    { operation: 'backtrack', replayBytes: peak.replayBytes, seconds },
  ]
}
