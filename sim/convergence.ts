/**
 * The last phase of a run. Faults stop, and all nodes or only a quorum come back. Then all operations must end, every
 * volume can be opened, written and read, all copies are complete and equal, and all retained history is readable.
 */
import { isJoint, readQuorum, writeQuorum } from '../src/protocol/group.ts'
import { blockNumber, type Lsn, volumeName, ZERO_LSN } from '../src/protocol/lsn.ts'
import { isSatisfied } from '../src/protocol/quorum.ts'
import type { Segment } from '../src/storage/segment/segment.ts'
import type { VolumeRecord } from '../src/volume/records/volume-record.ts'
import { checkCopies, checkRead, checkSameScl, type FullCopy } from './checks.ts'
import { blocksLost, unlistedLayers } from './disk-observer.ts'
import { calm } from './network.ts'
import type { NodeHost } from './node-host.ts'
import { Stall, Violation, type VolumeModel } from './oracle.ts'
import { groupName } from './registry-watch.ts'
import { CALM_REGISTRY } from './sim-registry.ts'
import type { Simulation } from './simulation.ts'

/** In virtual time. The longest timeout is that of an opening, 30 s. */
const OPERATIONS_US_MAX = 60_000_000
const CONVERGE_US_MAX = 60_000_000
const LOOK_US = 20_000
/** Nodes learn the durable point after up to 20 ms, plus the network delay. */
const ANNOUNCED_US = 30_000
/** Number of earlier LSNs at which all copies are read. */
const POINTS_MAX = 10

export async function converge(simulation: Simulation): Promise<void> {
  try {
    await recoverAndCheck(simulation)
  } catch (error) {
    if (!(error instanceof Stall)) throw error
    const { fleet } = simulation
    if (fleet.hasGroupLostToEarlierDamage) simulation.count('group lost to damage that is older than its copies')
    else if (fleet.hasBlockLostToStaleCopy) simulation.count('block intact only on a copy that fell behind')
    else throw error
  }
}

async function recoverAndCheck(simulation: Simulation): Promise<void> {
  simulation.trace.line('simulation', 'faults end')
  simulation.faults.stop()
  simulation.network.options = calm(simulation.swarm.network)
  simulation.registryOptions = CALM_REGISTRY
  if (simulation.fleetActor.client.state === 'down') simulation.startFleetActor()
  await endOperations(simulation)
  if (simulation.swarm.liveness === 'core') {
    simulation.fleetActor.stopRepairs()
    await endOperations(simulation)
    removeSpareNodes(simulation)
    simulation.startFleetActor()
  }
  if (simulation.random.chance(0.5)) await restartNodes(simulation)
  await writeAll(simulation)
  await waitForRecovery(simulation)
  await readAll(simulation)
  await simulation.archive?.complete()
  // Writers append a wall clock record every second, which must arrive everywhere before copies are compared.
  await waitForRecovery(simulation)
  checkAll(simulation)
  await endOperations(simulation)
}

async function endOperations(simulation: Simulation): Promise<void> {
  const { progress } = simulation
  if (await simulation.runUntil(() => progress.open === 0, OPERATIONS_US_MAX)) return
  progress.requireNoneOpen(simulation.events.nowUs / 1_000)
}

/** Stops as many nodes as possible for the rest of the run, so that every group has just a quorum. */
function removeSpareNodes(simulation: Simulation): void {
  simulation.fleet.updateGoodCopies()
  const out: NodeHost[] = []
  for (const host of simulation.random.shuffled(simulation.fleet.hosts)) {
    const names = new Set([...out, host].map(({ name }) => name))
    const isBearable = simulation.watch.groups().every((group) => {
      const { name, config } = group
      return config.sets.every((set) => {
        const alone = { ...config, sets: [set] }
        const isIn = (member: number): boolean => !names.has(config.members[member]?.node ?? '')
        const isGood = (member: number): boolean => {
          const copy = config.members[member]
          return isIn(member) && copy !== undefined && simulation.faultLimits.isGood(name, copy)
        }
        const isThere = (member: number): boolean => {
          const copy = config.members[member]
          if (copy === undefined || !isIn(member)) return false
          const host = simulation.fleet.hostOf(copy.node)
          // A node with damage may still find that its state is lost.
          return simulation.fleet.nodeOf(host)?.incarnation === copy.incarnation && simulation.fleet.isSound(host)
        }
        const isLeft = (member: number): boolean => isGood(member) && isThere(member)
        return (
          isSatisfied(readQuorum(alone), isLeft) &&
          isSatisfied(writeQuorum(alone), isThere) &&
          simulation.faultLimits.keepsBlocksOf({ ...group, config: alone }, isLeft)
        )
      })
    })
    if (isBearable) out.push(host)
  }
  simulation.fleet.keepDown(out)
  for (const host of out) simulation.trace.line(host.name, 'is left out')
}

/** Restarts all nodes, so that only durable data is left. */
async function restartNodes(simulation: Simulation): Promise<void> {
  const how = simulation.random.pick(['process', 'power'] as const)
  for (const host of simulation.fleet.hosts) {
    if (simulation.fleet.isKeptDown(host)) continue
    host.crash(how)
    simulation.fleet.startLater(host, 1_000)
  }
  await simulation.runUntil(
    () => simulation.fleet.hosts.every((host) => host.state === 'up' || simulation.fleet.isKeptDown(host)),
    1_000_000,
  )
}

const liveVolumes = (simulation: Simulation): VolumeRecord[] =>
  [...simulation.watch.records.values()].filter(({ stage }) => stage === 'live')

/** Checks that every volume can be opened and written. */
async function writeAll(simulation: Simulation): Promise<void> {
  for (const actor of simulation.workload.writers) actor.client.crash(false)
  for (const { id } of liveVolumes(simulation)) {
    const actor = simulation.workload.openWriter(id)
    if (
      !(await simulation.runUntil(() => actor.isOpen || actor.client.state === 'down', OPERATIONS_US_MAX)) ||
      !actor.isOpen
    ) {
      throw new Stall('every volume can be opened after the faults', volumeName(id))
    }
    actor.perform('the last write', async () => {
      await actor.writeMany()
      await actor.sync()
    })
  }
  await endOperations(simulation)
}

interface Member {
  readonly host: NodeHost
  readonly segment: Segment | undefined
}

function membersOf(
  simulation: Simulation,
  record: VolumeRecord,
): { name: string; members: Member[]; joint: boolean }[] {
  return [...record.groups.keys()].flatMap((group) => {
    const config = simulation.watch.configOf(record, group)
    if (config === undefined || record.groups.get(group) !== 'active') return []
    const members = config.members.map(({ node, incarnation }) => {
      const host = simulation.fleet.hostOf(node)
      const found = simulation.fleet.nodeOf(host)
      return { host, segment: found?.incarnation === incarnation ? found.table.get(record.id, group) : undefined }
    })
    return [{ name: groupName(record.id, group), members, joint: isJoint(config) }]
  })
}

/** Describes the first copy that has not recovered; undefined when all have. */
function findIncompleteCopy(simulation: Simulation): string | undefined {
  simulation.fleet.updateGoodCopies()
  for (const record of liveVolumes(simulation)) {
    const durable = simulation.oracle.volume(record.id).acknowledged
    for (const { name, members, joint } of membersOf(simulation, record)) {
      if (joint && simulation.swarm.liveness === 'all') return `${name} is being changed`
      if (simulation.swarm.liveness === 'all' && members.length !== simulation.watch.copies)
        return `${name} has ${members.length} copies instead of ${simulation.watch.copies}`
      const present = members.filter(({ host }) => !simulation.fleet.isKeptDown(host))
      for (const { host, segment } of present) {
        if (segment === undefined) {
          if (joint) continue
          return `${host.name} has no segment of ${name}`
        }
        if (segment.state !== 'active') return `${name} on ${host.name} is ${segment.state}`
        if (segment.kind !== 'full') continue
        if (segment.completeTo < durable) {
          return `${name} on ${host.name} is complete to ${segment.completeTo} of ${durable}`
        }
        const manifest = segment.layers.toManifest()
        const [unlisted] = unlistedLayers(host.options.disk, segment.folder, manifest)
        if (unlisted !== undefined) return `${name} on ${host.name} keeps the unused file ${unlisted}`
        // The next scrub finds damage that was not read yet, and every block is intact on some copy.
        const identity = { volume: record.id, group: segment.group, blockBytes: record.blockBytes }
        if (!segment.damage.isEmpty || !blocksLost(host.options.disk, identity, manifest).isEmpty) {
          return `${name} on ${host.name} has damaged blocks`
        }
      }
      const scls = new Set(present.map(({ segment }) => segment?.scl))
      if (scls.size > 1) return `${name} has SCLs ${present.map(({ host, segment }) => `${host.name} ${segment?.scl}`)}`
    }
  }
  return undefined
}

async function waitForRecovery(simulation: Simulation): Promise<void> {
  const limitUs = simulation.events.nowUs + CONVERGE_US_MAX
  for (let why = findIncompleteCopy(simulation); why !== undefined; why = findIncompleteCopy(simulation)) {
    if (simulation.events.nowUs > limitUs) {
      throw new Stall('all copies recover after the faults', why)
    }
    await simulation.runUntil(() => false, LOOK_US)
  }
}

/** LSNs whose history is kept: the oldest, the newest, pins, and some in between. */
function retainedPoints(simulation: Simulation, model: VolumeModel): Lsn[] {
  const { cutoff, pins } = model.retention
  const points = model.consistencyPoints().filter((at) => at >= cutoff && at <= model.acknowledged)
  const some = simulation.random.shuffled(points).slice(0, POINTS_MAX)
  return [...new Set([cutoff, model.acknowledged, ...pins, ...some])]
}

/** Checks that a view of every volume has the right content. */
async function readAll(simulation: Simulation): Promise<void> {
  const client = simulation.newClient('checker')
  const acknowledged = new Map(
    liveVolumes(simulation).map((record) => [record.id, simulation.oracle.volume(record.id).acknowledged]),
  )
  // Nodes learn the durable point a moment later.
  await simulation.runUntil(() => false, ANNOUNCED_US)
  for (const record of liveVolumes(simulation)) {
    const model = simulation.oracle.volume(record.id)
    simulation.perform(client, `reading all of ${volumeName(record.id)}`, async () => {
      const view = await client.volumes.view(record.id)
      const head = acknowledged.get(record.id) ?? ZERO_LSN
      if (view.readPoint < head) {
        throw new Violation('a view opens at the durable head', `${view.readPoint} of ${head}`)
      }
      for (let block = 0; block < simulation.swarm.blocks; block++) {
        const data = await view.read(blockNumber(block))
        checkRead({ model, block, at: view.readPoint, source: client.name }, { data })
      }
      await view.close()
      simulation.count('volume read in the end')
    })
  }
  await endOperations(simulation)
}

/** Checks that every full copy has the model's content at all retained LSNs. */

function checkAll(simulation: Simulation): void {
  for (const record of liveVolumes(simulation)) {
    const model = simulation.oracle.volume(record.id)
    const points = retainedPoints(simulation, model)
    for (const group of record.groups.keys()) {
      const name = groupName(record.id, group)
      const members = membersOf(simulation, record).find((each) => each.name === name)?.members ?? []
      const present = members.filter(({ host, segment }) => segment !== undefined && !simulation.fleet.isKeptDown(host))
      const active = present.filter(({ segment }) => segment?.state === 'active')
      checkSameScl(name, new Map(active.map(({ host, segment }) => [host.name, (segment as Segment).scl])))
      const first = group * simulation.swarm.blocksPerGroup
      const blocks: number[] = []
      for (
        let block = first;
        block < Math.min(first + simulation.swarm.blocksPerGroup, simulation.swarm.blocks);
        block++
      )
        blocks.push(block)
      const copies = active.flatMap(({ host, segment }): FullCopy[] => {
        if (segment?.kind !== 'full') return []
        const read = (block: number, at: Lsn) => ({
          data: segment.read(block - first, at, null).bytes ?? new Uint8Array(0),
        })
        return [{ name: host.name, read }]
      })
      checkCopies({ model, group, blocks, points, copies })
    }
    simulation.count('volume checked in the end')
  }
}
