/** Starts and stops the thread of a zone's storage nodes, from a process that has an event loop. */
import { closeSync, writeSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { libc, libcFailure } from '../../system/libc.ts'
import { FaultBoard } from './node-faults.ts'
import type { NodePlace, NodeWorkerSettings, ReadyNode } from './node-worker.ts'

const EFD_CLOEXEC = 0o2000000

export type NodeThreadSettings = Omit<NodeWorkerSettings, 'stopFd' | 'module' | 'nodes'> & {
  /** `board` is used to inject faults. */
  readonly nodes: readonly (NodePlace & { readonly board?: FaultBoard })[]
  /** URL of a module that exports `createStorageNode`. Default: `storage-node.ts`. */
  readonly module?: string
}

export interface NodeThread {
  /** The nodes, in the order of the settings. */
  readonly nodes: readonly ReadyNode[]
  /** Resolves when the thread has ended: with undefined after a clean shutdown, otherwise with the reason. */
  readonly ended: Promise<Error | undefined>
  /** Requests a clean shutdown. @returns `ended` */
  stop(): Promise<Error | undefined>
  /** Ends the thread immediately, like a crash. */
  crash(): void
}

/** Resolves when all nodes listen and have read their disks. When one cannot, the others end as well, and this rejects. */
export async function startNodeThread(settings: NodeThreadSettings): Promise<NodeThread> {
  const stopFd = libc.eventfd(0, EFD_CLOEXEC)
  if (stopFd < 0) throw libcFailure('eventfd')
  const names = settings.nodes.map(({ node }) => node).join(' and ')
  const workerData: NodeWorkerSettings = {
    ...settings,
    nodes: settings.nodes.map(({ board = new FaultBoard(), ...place }) => ({ ...place, faults: board.shared })),
    module: settings.module ?? new URL('../node/storage-node.ts', import.meta.url).href,
    stopFd,
  }
  const worker = new Worker(new URL('./node-worker.ts', import.meta.url), { name: names, workerData })
  let stopping = false
  let gone = false
  const ended = new Promise<Error | undefined>((resolve) => {
    let failure: Error | undefined
    worker.once('error', (error) => {
      failure = error instanceof Error ? error : new Error(String(error))
    })
    worker.once('exit', (status) => {
      closeSync(stopFd)
      gone = true
      if (failure === undefined && !(stopping && status === 0))
        failure = new Error(`node ${names} stopped: the thread ended, status ${status}`)
      resolve(failure)
    })
  })
  const stop = (): Promise<Error | undefined> => {
    if (!stopping && !gone) {
      stopping = true
      writeSync(stopFd, new BigUint64Array([1n]))
    }
    return ended
  }
  const ready = new Promise<readonly ReadyNode[]>((resolve) => worker.once('message', resolve))
  const first = await Promise.race([ready, ended])
  if (first === undefined || first instanceof Error) {
    throw first ?? new Error(`node ${names} stopped before it was ready`)
  }
  return { nodes: first, ended, stop, crash: () => void worker.terminate() }
}
