/**
 * Opens a fleet of storage nodes, so that a program on this machine can use its volumes:
 *
 *   const fleet = openFleet(SqliteRegistry.open('registry.sqlite'))
 *   const volume = await fleet.volumes.open(await fleet.volumes.create())
 *   await volume.write([{ block: blockNumber(7), bytes }])
 *   await volume.sync()
 */
import { randomBytes } from 'node:crypto'
import { Membership } from './fleet/membership.ts'
import { cachedRecordFormat } from './fleet/record-format.ts'
import type { Clock } from './nodes/clock.ts'
import { NodeClient } from './nodes/node-client.ts'
import { SocketTransport } from './nodes/real-socket-transport.ts'
import { BlockReader } from './reading/block-reader.ts'
import type { VolumeDependencies } from './reading/volume-dependencies.ts'
import type { Registry } from './registry/registry.ts'
import { Volumes } from './volumes.ts'

export interface Fleet {
  readonly volumes: Volumes
  readonly membership: Membership
  readonly dependencies: VolumeDependencies
  /** Closes connections, but not the registry. Open writers end as in a crash, so `sync` them before. */
  close(): void
}

const KEY_BYTES = 32
/** Interval while a request is pending, short enough for hedged reads. */
const WAITING_TICK_MS = 2
/**
 * Interval while messages are sent or log is not durable. Each tick may send frames, which wake six nodes: an interval
 * of 2 ms causes 2.5 times as many frames in a bulk load.
 */
const TICK_MS = 10
/** Interval while idle. Waking an idle process costs 0.1 to 0.2 ms. */
const IDLE_TICK_MS = 100
/** Interval when, in addition, all nodes have everything. Writers repeat their durable point this often. */
const SETTLED_TICK_MS = 1000

/** Calls `tick` at an interval that depends on the activity. @returns a function that stops it */
function startTicking(transport: SocketTransport, client: NodeClient, volumes: Volumes): () => void {
  let timer: NodeJS.Timeout
  let isTicking = false
  /** Whether anything was sent since the last tick. */
  let isUsed = false
  let isIdle = false
  const tickLater = (): void => {
    isIdle = !(client.isWaiting || isUsed || volumes.isPending)
    const idleMs = volumes.isSettled ? SETTLED_TICK_MS : IDLE_TICK_MS
    const busyMs = client.isWaiting ? WAITING_TICK_MS : TICK_MS
    timer = setTimeout(tick, isIdle ? idleMs : busyMs)
  }
  const tick = (): void => {
    isTicking = true
    volumes.tick()
    isTicking = false
    tickLater()
    isUsed = false
  }
  transport.onSend(() => {
    if (isTicking) return
    isUsed = true
    if (!isIdle) return
    clearTimeout(timer)
    tickLater()
  })
  tick()
  return () => clearTimeout(timer)
}

export function openFleet(registry: Registry): Fleet {
  const clock: Clock = { now: () => performance.now(), wallClock: () => Date.now() }
  const { sockets } = registry
  const transport = new SocketTransport(sockets === undefined ? {} : { sockets })
  const client = new NodeClient(transport, clock)
  const dependencies: VolumeDependencies = {
    registry,
    client,
    blockReader: new BlockReader(client),
    clock,
    random: () => Math.random(),
    newKey: () => randomBytes(KEY_BYTES).toString('base64url'),
    recordFormat: cachedRecordFormat(registry, clock),
    defer: (callback) => {
      setImmediate(callback)
    },
    pause: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  }
  const volumes = new Volumes(dependencies)
  const stopTicking = startTicking(transport, client, volumes)
  return {
    volumes,
    membership: new Membership(dependencies),
    dependencies: dependencies,
    close: () => {
      stopTicking()
      volumes.close()
      transport.close()
    },
  }
}
