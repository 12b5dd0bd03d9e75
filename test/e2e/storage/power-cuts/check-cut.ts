/**
 * Checks the state after a power cut. Replays the journal of the file system, starts the storage nodes, opens the volume and
 * starts one engine on it. Everything that was acknowledged before the cut must exist.
 */
import { join } from 'node:path'
import { inspect } from 'node:util'
import type pg from 'pg'
import { type Home, homeAt } from '../../../../src/host/home/home.ts'
import { attachHistory } from '../../../../src/instance/files/history-files.ts'
import { openVolume } from '../../../../src/instance/files/volume-files.ts'
import type { Lsn, VolumeId } from '../../../../src/protocol/lsn.ts'
import { nodeOptionsFrom } from '../../../../src/storage/context/node-options.ts'
import { startNodeThread } from '../../../../src/storage/zone/worker-thread.ts'
import { checkVolume } from '../../../../src/volume/reading/volume-check.ts'
import { listNodes } from '../../../../src/volume/records/fleet-nodes.ts'
import { SqliteRegistry } from '../../../../src/volume/registry/sqlite-registry.ts'
import { type Fleet, openFleet } from '../../../../src/volume/tcp-fleet.ts'
import { checkDatabase } from '../../../support/engines/database-checks.ts'
import { PastEngine } from '../../../support/engines/engine-at-lsn.ts'
import type { DiskRecording } from '../../../support/faults/disk-recording.ts'
import type { ServedDisk } from '../../../support/faults/served-disk.ts'
import { presentTransfers } from '../../../support/load/tpcb.ts'
import { NODE_SETTINGS, SMALL_REGION } from '../../../support/region/loaded-cluster.ts'
import { RegionHome } from '../../../support/region/region-home.ts'
import type { RecordedRegion } from './recorded-region.ts'
import { slotName } from './timed-load.ts'
import { volumeKeysOf } from './volume-keys.ts'

export interface Cut {
  /** The index of the first request that did not reach the disk. */
  readonly index: number
  /** Determines which of the writes that were not flushed remain. */
  readonly seed: number
  /** Starts the whole region with `borealis up`, which takes several times as long. */
  readonly isWhole: boolean
}

const OPEN_MS_MAX = 60_000

/** @returns the problems */
export async function checkCut(
  disk: ServedDisk,
  recording: DiskRecording,
  region: RecordedRegion,
  { index, seed, isWhole }: Cut,
): Promise<string[]> {
  await disk.cutPower(index, seed)
  const cutAtMs = recording.at(index).atMs
  try {
    disk.mount(region.fileSystem)
    return isWhole
      ? await checkRegion(region, cutAtMs)
      : await checkVolumeAndEngine(homeAt(region.home), region, cutAtMs)
  } catch (error) {
    return [inspect(error)]
  } finally {
    await disk.detach()
  }
}

async function checkRegion(region: RecordedRegion, cutAtMs: number): Promise<string[]> {
  await using home = RegionHome.existing(region.home, SMALL_REGION)
  await home.up()
  const client = await home.superuser()
  const problems = await checkAcknowledged(client, region, cutAtMs)
  await client.end()
  const { status, output } = await home.borealis('volume', 'check', 'demo')
  return status === 0 ? problems : [...problems, output]
}

async function checkVolumeAndEngine(home: Home, region: RecordedRegion, cutAtMs: number): Promise<string[]> {
  await using closing = new AsyncDisposableStack()
  const registry = closing.adopt(SqliteRegistry.open(home.registry), (each) => each.close())
  await startNodes(home, registry, closing)
  const fleet = closing.adopt(openFleet(registry), (each) => each.close())
  const endMs = performance.now() + OPEN_MS_MAX
  const writer = await openVolume(fleet, region.volume, {}, () => performance.now() < endMs)
  const problems = await checkCopies(fleet, region.volume, writer.vdl)
  const engine = closing.use(await PastEngine.start(fleet, region.volume, writer.vdl))
  const client = await engine.superuser()
  problems.push(...(await checkAcknowledged(client, region, cutAtMs)))
  await client.end()
  writer.close()
  return problems
}

/**
 * Starts all storage nodes at their previous addresses. They run in threads of this process, which start faster.
 * @param closing stops them
 */
async function startNodes(home: Home, registry: SqliteRegistry, closing: AsyncDisposableStack): Promise<void> {
  const nodes = await listNodes(registry)
  const keys = await volumeKeysOf(home)
  const start = async (zone: string): Promise<void> => {
    const places = nodes
      .filter((each) => each.zone === zone)
      .map(({ node, address }) => ({
        node,
        folder: join(home.zones, zone, node),
        port: Number(address.slice(address.lastIndexOf(':') + 1)),
      }))
    const options = nodeOptionsFrom(NODE_SETTINGS)
    const thread = await startNodeThread({
      ...{ zone, nodes: places, host: '127.0.0.1' },
      ...{ sockets: home.sockets, options, keys },
    })
    closing.defer(async () => void (await thread.stop()))
  }
  const started = await Promise.allSettled([...new Set(nodes.map(({ zone }) => zone))].map(start))
  for (const each of started) if (each.status === 'rejected') throw each.reason
}

async function checkCopies(fleet: Fleet, volume: VolumeId, at: Lsn): Promise<string[]> {
  const view = await fleet.volumes.view(volume, at)
  const problems = (await attachHistory(view)).check()
  await view.close()
  const { differences, missing } = await checkVolume(fleet.dependencies, volume)
  for (const { block } of differences) problems.push(`block ${block} is not the same on all copies`)
  for (const { node, error } of missing) problems.push(`the copy on ${node} was not compared: ${error.message}`)
  return problems
}

async function checkAcknowledged(
  client: pg.Client,
  { transfers, slotsAtMs }: RecordedRegion,
  cutAtMs: number,
): Promise<string[]> {
  const problems: string[] = []
  const present = await presentTransfers(client)
  for (const [of, number, atMs] of transfers) {
    if (atMs < cutAtMs && present.get(of)?.has(number) !== true)
      problems.push(`transfer ${number} of client ${of} was acknowledged but is missing`)
  }
  const { rows } = await client.query('SELECT slot_name FROM pg_replication_slots')
  const slots = new Set(rows.map(({ slot_name: name }) => name))
  for (const [i, atMs] of slotsAtMs.entries()) {
    if (atMs < cutAtMs && !slots.has(slotName(i))) problems.push(`slot ${slotName(i)} was acknowledged but is missing`)
  }
  return [...problems, ...(await checkDatabase(client)).problems]
}
