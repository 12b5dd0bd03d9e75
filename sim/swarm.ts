/**
 * Chooses the configuration of each seed's run: sizes, workload and faults. Many features are extreme or off in each
 * run, because with all faults at once no run would get far enough to find rare bugs (swarm testing, Groce et al.
 * 2012).
 */
import type { CopyCount } from '../src/protocol/group.ts'
import { type DiskOptions, SSD_COSTS } from './disk.ts'
import type { NetworkOptions } from './network.ts'
import type { Random } from './random.ts'

/** The actions of the workload. Runs choose the frequency of each. */
export const ACTIONS = [
  'writeDelta',
  'writeFull',
  'writeMany',
  'trim',
  'sync',
  'readHead',
  'readPast',
  'branch',
  'pin',
  'unpin',
  'detach',
  'deleteVolume',
  'advanceCutoff',
  'openReader',
  'followReader',
  'replaceMember',
  'restartWriter',
  'secondWriter',
] as const
export type Action = (typeof ACTIONS)[number]

/** The kinds of faults. Runs choose the frequency of each. */
export const FAULTS = [
  'crashProcess',
  'cutPower',
  'crashAtEffect',
  'loseZone',
  'loseDisk',
  'rot',
  'rotCopies',
  'unreadable',
  'misdirect',
  'slowDisk',
  'fullDisk',
  'isolateNode',
  'oneWayCut',
  'isolateZone',
  'swizzle',
  'reset',
  'crashClient',
  'registryOutage',
  'clockJump',
] as const
export type Fault = (typeof FAULTS)[number]

export interface Swarm {
  /** The number of copies of each protection group. */
  readonly copies: CopyCount
  /** Whether the number of copies changes during the run. */
  readonly changesCopies: boolean
  readonly nodesPerZone: number
  readonly blockBytes: number
  readonly blocksPerGroup: number
  /** The number of blocks that the workload uses, starting with block 0. */
  readonly blocks: number
  /** Options of storage nodes, with sizes so small that all background work happens in every run. */
  readonly node: {
    readonly logFileBytes: number
    readonly logRetainBytes: number
    readonly logReplayBytes: number
    readonly flushBytes: number
    readonly memoryBytesMax: number
    readonly layerBytes: number
    readonly indexCacheBytes: number
    readonly openLayersMax: number
    readonly scrubBytesPerSecond: number
    readonly gapMs: number
    readonly gossipMs: number
    readonly scrubEveryMs: number
  }
  readonly writer: {
    readonly cacheBlocks: number
    readonly unackedBytesMax: number
    readonly frameBytes: number
    readonly packBytesMin: number
    /** Share of mini-transactions that are followed by a `sync`. */
    readonly syncChance: number
  }
  readonly disk: DiskOptions
  readonly network: NetworkOptions
  readonly registry: { readonly delayUsMax: number; readonly lostReplyChance: number }
  readonly actions: Readonly<Record<Action, number>>
  /** Mean time between two steps of the workload. */
  readonly stepUs: number
  /** Largest number of blocks in one mini-transaction. */
  readonly mtrBlocksMax: number
  readonly volumesMax: number
  readonly faults: Readonly<Record<Fault, number>>
  /** Mean time between faults; undefined for a run without faults. */
  readonly faultEveryUs: number | undefined
  /** The maximum duration of a fault. */
  readonly faultUsMax: number
  /** The maximum number of bad copies in a group at the same time. */
  readonly badCopiesMax: number
  /** A node that does not answer for this long is replaced. */
  readonly lostAfterMs: number
  /** The number of steps of the workload. Then the faults stop. */
  readonly steps: number
  /** Whether all nodes come back after the faults, or only a quorum. */
  readonly liveness: 'all' | 'core'
}

/** Most weights are zero in most runs. */
function weights<K extends string>(random: Random, names: readonly K[], presence: number): Record<K, number> {
  const chosen = {} as Record<K, number>
  for (const name of names) chosen[name] = random.chance(presence) ? random.magnitude(1, 20) : 0
  if (names.every((name) => chosen[name] === 0)) chosen[random.pick(names)] = 1
  return chosen
}

function chooseActions(random: Random): Record<Action, number> {
  const rare = weights(random, ACTIONS, 0.6)
  // Every run writes and reads. Actions that change volumes or members are less frequent.
  return {
    ...rare,
    writeDelta: random.magnitude(20, 200),
    writeFull: random.magnitude(1, 50),
    writeMany: random.magnitude(1, 60),
    sync: random.magnitude(5, 100),
    readHead: random.magnitude(5, 60),
    readPast: random.magnitude(5, 60),
  }
}

function chooseNetwork(random: Random): NetworkOptions {
  const rough = random.chance(0.5)
  const delayUsMin = random.magnitude(20, 300)
  return {
    delayUsMin,
    delayUsMax: delayUsMin * random.between(1, 5),
    tailChance: random.pick([0, 0.001, 0.02]),
    tailFactor: random.between(5, 50),
    lossChance: rough ? random.pick([0, 0.001, 0.01, 0.1, 0.3]) : 0,
    duplicateChance: rough ? random.pick([0, 0.01, 0.1, 0.5]) : 0,
    reorderChance: rough ? random.pick([0, 0.01, 0.2, 1]) : 0,
    keepAliveUs: random.magnitude(5_000, 100_000),
    reconnectUs: random.magnitude(1_000, 20_000),
  }
}

/** By block size, so that runs compress no change, whole blocks only, or most changes. */
const COMPRESS_BYTES_MIN = new Map([
  [64, Number.MAX_SAFE_INTEGER],
  [128, 100],
  [256, 40],
])

/** Damage to logs and other files of nodes, which is only found when they are read. */
const HIDDEN_DAMAGE = { rot: 0, unreadable: 0, misdirect: 0 } as const

/**
 * With fewer than six copies, hidden damage would be correct data loss: a new group may consist of nodes that were damaged
 * before, and a damaged copy may remain as the only one when the number of copies changes.
 */
export function chooseSwarm(random: Random): Swarm {
  const chosen = chooseIndependently(random)
  const swarm: Swarm = chosen.copies === 3 && random.chance(0.4) ? { ...chosen, copies: 1 } : chosen
  const { faults, changesCopies, copies } = swarm
  if (changesCopies) return { ...swarm, faults: { ...faults, crashProcess: 1, rotCopies: 0, ...HIDDEN_DAMAGE } }
  return copies < 6 ? { ...swarm, faults: { ...faults, crashProcess: 1, ...HIDDEN_DAMAGE } } : swarm
}

function chooseIndependently(random: Random): Swarm {
  const blockBytes = random.pick([64, 128, 256])
  const blocksPerGroup = random.pick([2, 4, 8, 64])
  const groups = random.between(1, 4)
  const flushBytes = random.magnitude(2_000, 30_000)
  const factor = random.pick([0.2, 1, 1, 3])
  return {
    nodesPerZone: random.pick([2, 3, 3, 4]),
    blockBytes,
    blocksPerGroup,
    blocks: Math.min(blocksPerGroup * groups, 48),
    node: {
      logFileBytes: 4_096 * random.pick([4, 8, 16, 64]),
      logRetainBytes: random.pick([0, 32_768, 262_144]),
      logReplayBytes: flushBytes * 4,
      flushBytes,
      memoryBytesMax: flushBytes * random.between(2, 12),
      layerBytes: random.magnitude(2_000, 60_000),
      ...random.pick([
        { indexCacheBytes: 0, openLayersMax: 1 },
        { indexCacheBytes: 4_096, openLayersMax: 4 },
        { indexCacheBytes: 1 << 20, openLayersMax: 512 },
      ]),
      scrubBytesPerSecond: random.pick([100_000, 10_000_000]),
      gapMs: random.pick([2, 10, 50]),
      gossipMs: random.pick([20, 100, 1_000]),
      scrubEveryMs: random.pick([200, 2_000]),
    },
    writer: {
      cacheBlocks: random.pick([1, 8, 64]),
      unackedBytesMax: random.pick([2_000, 16_384, 65_536]),
      // A frame must fit into a file of the hot log, including the mini-transaction that fills it.
      frameBytes: random.pick([200, 1_000, 4_096]),
      packBytesMin: COMPRESS_BYTES_MIN.get(blockBytes) ?? 0,
      syncChance: random.pick([0, 0.1, 0.5]),
    },
    disk: {
      // Large enough for every run. The fault `fullDisk` fills the disk.
      capacityBytes: 64 << 20,
      costs: {
        readUs: SSD_COSTS.readUs * factor,
        writeUs: SSD_COSTS.writeUs * factor,
        syncUs: SSD_COSTS.syncUs * factor,
        nameUs: SSD_COSTS.nameUs * factor,
        perKibUs: SSD_COSTS.perKibUs * factor,
      },
      writeBackChance: random.pick([0, 0.01, 0.3]),
      atomicBytes: 4_096,
    },
    network: chooseNetwork(random),
    registry: { delayUsMax: random.magnitude(200, 20_000), lostReplyChance: random.pick([0, 0, 0.05, 0.3]) },
    actions: chooseActions(random),
    stepUs: random.magnitude(50, 3_000),
    mtrBlocksMax: random.pick([2, 4, 12]),
    volumesMax: random.between(1, 4),
    faults: weights(random, FAULTS, 0.4),
    // One run in ten has no faults.
    faultEveryUs: random.chance(0.1) ? undefined : random.magnitude(3_000, 200_000),
    faultUsMax: random.magnitude(5_000, 300_000),
    badCopiesMax: random.between(1, 3),
    lostAfterMs: random.pick([100, 1_000, 10_000]),
    steps: random.between(150, 600),
    liveness: random.pick(['all', 'all', 'core']),
    copies: random.pick([6, 6, 6, 6, 3]),
    changesCopies: random.chance(0.2),
  }
}
