/** Waits until a host that has started does its share of the work, so that the next one may be stopped (`/readyz`). */
import { setTimeout as pause } from 'node:timers/promises'
import { shouldRun } from '../../cluster/decisions/key-problem.ts'
import { resumesOnDemand } from '../../cluster/decisions/pause.ts'
import { isStuck } from '../../cluster/decisions/start-failures.ts'
import { type InstanceRecord, machineOf } from '../../records/clusters/cluster-records.ts'
import { fixedPorts } from '../../records/clusters/fixed-port-records.ts'
import { within } from '../../system/time/within.ts'
import type { Region } from '../region.ts'
import type { Say } from './control-socket.ts'

const CHECK_MS = 250
/** An instance or a port that does not come up must not keep clients from the host's other clusters for ever. */
const CLIENT_SERVICES_MS_MAX = 120_000
/** The first may have begun before the host's nodes ran, and has no earlier one by which to tell that a copy is behind. */
const SURVEYS = 2

export interface CatchUp {
  readonly region: Region
  readonly host: string
  /** Returns what the host lacks as a member of a region with several. */
  readonly membershipProblem?: () => Promise<string | undefined>
}

function isAwaited({ store, control, machines }: Region, host: string, instance: InstanceRecord): boolean {
  const cluster = store.cluster(instance.cluster)
  if (cluster === undefined || cluster.isTemporary || !shouldRun(cluster) || instance.stage === 'deleting') return false
  if (isStuck(instance) || resumesOnDemand(cluster, instance)) return false
  if (machineOf(instance) === host) return !control.isAvailable(instance)
  // A reader that was moved away during the host's absence is about to restart here.
  const zoneOf = (name: string) => control.region + machines.list().find((each) => each.name === name)?.zone
  const isAway = instance.zone === zoneOf(host) && instance.zone !== zoneOf(machineOf(instance))
  return isAway && cluster.writer !== instance.name
}

async function clientProblem(region: Region, host: string): Promise<string | undefined> {
  if (region.store.instances().some((each) => isAwaited(region, host, each))) return 'instances are starting'
  await within(CHECK_MS, region.endpoints.published())
  const ports = await region.machines.agent(host).request('describePorts', { ports: fixedPorts(region.store) })
  return ports.some(({ problem }) => problem !== null) ? 'fixed ports are being opened' : undefined
}

/** @param say gets what is missing, in fixed texts: clients without credentials read them */
export async function untilCaughtUp({ region, host, membershipProblem }: CatchUp, say: Say, client: AbortSignal) {
  const { storageNodes } = region
  let [surveysBefore, storedAtMs] = [storageNodes.surveys, performance.now()]
  const findProblem = async (): Promise<string | undefined> => {
    if (region.state !== 'running') return 'the region is not running'
    const ofQuorums = (await membershipProblem?.()) ?? (await storageNodes.catchUpProblem(host))
    if (ofQuorums !== undefined) {
      ;[surveysBefore, storedAtMs] = [storageNodes.surveys, performance.now()]
      return ofQuorums
    }
    if (storageNodes.surveys < surveysBefore + SURVEYS) return 'storage copies are being checked'
    return performance.now() - storedAtMs < CLIENT_SERVICES_MS_MAX ? clientProblem(region, host) : undefined
  }
  for (let said = ''; ; await pause(CHECK_MS, undefined, { signal: client })) {
    const problem = await findProblem()
    if (problem === undefined) return null
    if (problem !== said) say(problem)
    said = problem
  }
}
