/** Kills parts of a region with SIGKILL, and waits until everything is available again. */
import { childrenOf, isAlive, signal } from '../../../src/system/process/processes.ts'
import { until } from '../harness/waiting.ts'
import type { RegionHome } from './region-home.ts'

/**
 * What to kill. Of an instance: its engine, its file server, its supervisor, or two of them at once. `storage`: the
 * storage processes of all three zones. `everything`: also the region's own process and the agent.
 */
export const VICTIMS = [
  'engine',
  'server',
  'instance',
  'instance and engine',
  'instance and server',
  'zone',
  'storage',
  'everything',
] as const
export type Victim = (typeof VICTIMS)[number]

/** The time of a recovery on a busy machine. */
const WHOLE_MS_MAX = 120_000

const ZONES = ['a', 'b', 'c'] as const

type Pids = readonly (number | null)[]

/** Kills several processes, and ignores those that have already ended. */
function kill(pids: Pids): void {
  for (const pid of new Set(pids)) if (pid !== null) signal(pid, 'SIGKILL')
}

async function victims(home: RegionHome, victim: Victim, zone: string): Promise<Pids> {
  const { pid, agentPid, instances, storageNodes } = await home.status()
  const [writer] = instances
  const hosts = storageNodes.map((node) => node.pid)
  switch (victim) {
    case 'engine':
      return [writer?.enginePid ?? null]
    case 'server':
      return [writer?.serverPid ?? null]
    case 'instance':
      return [writer?.pid ?? null]
    case 'instance and engine':
      return [writer?.pid ?? null, writer?.enginePid ?? null]
    case 'instance and server':
      return [writer?.pid ?? null, writer?.serverPid ?? null]
    case 'zone':
      return storageNodes.filter((node) => node.zone === zone).map((node) => node.pid)
    case 'storage':
      return hosts
    case 'everything':
      return [pid, agentPid, ...instances.flatMap((each) => [each.pid, each.serverPid, each.enginePid]), ...hosts]
  }
}

/** Resolves when all parts run again, and no killed process is left. @returns how long that took */
export async function crash(home: RegionHome, victim: Victim, zone: string = ZONES[0]): Promise<number> {
  const killed = await victims(home, victim, zone)
  const { enginePid } = await home.writer()
  const sessions = enginePid === null ? [] : childrenOf(enginePid)
  const startedMs = performance.now()
  // Freezes one session, so that it cannot end by itself, like a process that waits for a lock.
  const [still] = sessions
  if (killed.includes(enginePid) && still !== undefined) signal(still, 'SIGSTOP')
  kill(killed)
  if (victim === 'everything') await home.up()
  const isBack = async (): Promise<boolean> => {
    const { clusters, instances, storageNodes } = await home.status()
    const [cluster] = clusters
    const [writer] = instances
    const pids = [writer?.pid, writer?.serverPid, writer?.enginePid, ...storageNodes.map((node) => node.pid)]
    if (pids.some((pid) => typeof pid !== 'number' || killed.includes(pid))) return false
    const isRunning = storageNodes.every(({ state }) => state === 'running')
    return isRunning && writer?.state === 'available' && cluster?.storage === 'ok'
  }
  await until(`everything is available after ${victim} was killed`, isBack, WHOLE_MS_MAX)
  const tookMs = performance.now() - startedMs
  const after = await home.writer()
  // The clients of remaining sessions would wait forever.
  if (after.enginePid !== enginePid)
    await until(`the engine's processes are gone after ${victim} was killed`, () => !sessions.some(isAlive))
  return tookMs
}
