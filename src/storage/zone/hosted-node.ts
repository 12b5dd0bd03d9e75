/** A storage node in the worker thread (`worker-loop.ts`), with its listeners. */
import type { NodePort } from '../context/node-port.ts'

export interface HostedNodeOptions {
  readonly name: string
  /** Descriptors of listening sockets. */
  readonly listeners: readonly number[]
  /** Logs one line about a connection. */
  readonly log: (line: string) => void
  /** Fault injection: whether the node is cut off from the network now. */
  readonly isCut?: () => boolean
}

export class Listener {
  readonly fd: number
  readonly owner: HostedNode
  /** The listener's index in the `PollSet`. */
  slot = -1

  constructor(fd: number, owner: HostedNode) {
    this.fd = fd
    this.owner = owner
  }
}

export class HostedNode {
  readonly name: string
  /** The node's index in the thread. */
  readonly seat: number
  readonly listeners: readonly Listener[]
  readonly log: (line: string) => void
  /** Undefined while the node starts. */
  node: NodePort | undefined
  /** Whether the node has received messages since its last commit. */
  hasReceived = false
  /** Whether the node may have background work. */
  isBusy = true
  isCut = false
  readonly #isCutNow: () => boolean

  constructor({ name, listeners, log, isCut = () => false }: HostedNodeOptions, seat: number) {
    this.name = name
    this.seat = seat
    this.listeners = listeners.map((fd) => new Listener(fd, this))
    this.log = log
    this.#isCutNow = isCut
  }

  /** Checks whether the node is cut off. @returns whether that has changed */
  updateCut(): boolean {
    const before = this.isCut
    this.isCut = this.#isCutNow()
    return this.isCut !== before
  }
}
