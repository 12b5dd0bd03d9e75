/** The worker thread of a zone: opens folders and sockets of its storage nodes, starts the nodes, and runs the loop. */
import '../../system/own-imports.ts'
import { rmSync } from 'node:fs'
import { parentPort, workerData } from 'node:worker_threads'
import { defaultSockets, formatAddress, listenAs } from '../../ipc/socket.ts'
import type { NodeId } from '../../protocol/lsn.ts'
import { FIRST_RECORD_FORMAT } from '../../protocol/record.ts'
import { logWithTime } from '../../system/log-line.ts'
import { refuseOlderVersions } from '../context/node-identity.ts'
import type { NodeOptions } from '../context/node-options.ts'
import type { CreateNode } from '../context/node-port.ts'
import { RealDisk } from '../disk/real-disk.ts'
import { SharedFlush } from '../disk/real-shared-flush.ts'
import { FaultyDisk } from './faulty-disk.ts'
import { KeyBoard } from './key-board.ts'
import { FaultBoard } from './node-faults.ts'
import { recordFormatMax } from './real-format-limit.ts'
import type { IdleLimits } from './worker-limits.ts'
import { WorkerLoop } from './worker-loop.ts'

export interface NodePlace {
  readonly node: NodeId
  /** The node's own folder on disk. */
  readonly folder: string
  /** The port in its address; 0 selects a free one. */
  readonly port: number
}

export interface NodeWorkerSettings {
  readonly zone: string
  /** `faults` is the memory of a `FaultBoard`, which the main thread writes. */
  readonly nodes: readonly (NodePlace & { readonly faults: SharedArrayBuffer })[]
  /** The IP address in the nodes' addresses: of this machine, because nodes cannot be reached from others. */
  readonly host: string
  /** The folder with the sockets of all nodes. Default: `defaultSockets`. */
  readonly sockets?: string
  readonly idleLimits?: IdleLimits
  readonly options?: NodeOptions
  /** The memory of a `KeyBoard`. Default: there are no keys. */
  readonly keys?: SharedArrayBuffer
  /** URL of the module that exports `createStorageNode`. */
  readonly module: string
  /** An eventfd of the main thread, which becomes readable when the thread has to stop. */
  readonly stopFd: number
}

export interface ReadyNode {
  readonly address: string
  readonly incarnation: string
}

async function loadCreateNode(url: string): Promise<CreateNode> {
  const module: unknown = await import(url)
  if (typeof module === 'object' && module !== null && 'createStorageNode' in module) {
    return module.createStorageNode as CreateNode
  }
  throw new Error(`${url} exports no createStorageNode`)
}

const sleeper = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
const faultDependencies = {
  now: Date.now,
  random: Math.random,
  sleep: (ms: number): void => void Atomics.wait(sleeper, 0, 0, ms),
}

/** Runs a step of a node's start, and adds the node's name to its error. */
function starting<T>(node: NodeId, step: () => T): T {
  try {
    return step()
  } catch (error) {
    throw new Error(`node ${node}: ${error instanceof Error ? error.message : error}`, { cause: error })
  }
}

/** Sends one message to the main thread when all nodes listen and have read their disks: an array in the order of the settings. */
async function main(settings: NodeWorkerSettings): Promise<void> {
  const { zone, nodes, host, sockets = defaultSockets(), idleLimits, options, keys, module, stopFd } = settings
  const createNode = await loadCreateNode(module)
  using closing = new DisposableStack()
  const flush = nodes.length > 1 ? closing.adopt(new SharedFlush(), (each) => each.close()) : undefined
  const loop = closing.adopt(new WorkerLoop({ stopFd, flush, sockets, idleLimits }), (each) => each.close())
  const volumeKeys = new KeyBoard(keys)
  const places = nodes.map(({ node, folder, port, faults }) =>
    starting(node, () => {
      const disk = closing.adopt(RealDisk.open(folder, flush), (each) => each.close())
      // Listen before the node reads its disk, so that clients wait in the backlog instead of being refused.
      const { fd, path, address } = listenAs(sockets, { host, port })
      closing.defer(() => rmSync(path, { force: true }))
      return { node, disk, board: new FaultBoard(faults), address: formatAddress(address), listeners: [fd] }
    }),
  )
  const ready = places.map(({ node, disk, board, address, listeners }): ReadyNode => {
    const hosted = {
      name: node,
      listeners,
      // Not `console`: it needs the event loop, to which this thread never returns.
      log: (line: string) => logWithTime(`${node}: ${line}`),
      isCut: () => board.isCut(Date.now),
    }
    const { incarnation } = starting(node, () =>
      loop.add(hosted, (dependencies) =>
        createNode(
          { ...dependencies, volumeKeys },
          new FaultyDisk(disk, board, faultDependencies),
          { node, zone, address },
          options,
        ),
      ),
    )
    if (recordFormatMax() > FIRST_RECORD_FORMAT) starting(node, () => refuseOlderVersions(disk))
    return { address, incarnation }
  })
  parentPort?.postMessage(ready)
  loop.run()
}

await main(workerData as NodeWorkerSettings)
