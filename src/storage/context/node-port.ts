/**
 * The interface between a storage node and the code that runs it: `zone/worker-loop.ts`, or the simulator. All methods are
 * called from one thread and do not wait for messages.
 *
 * A message is a type byte and a body (`protocol/message.ts`). Bodies given to `receive` are views of a receive buffer that
 * is used again, so they are valid only during the call. Parts given to `reply` and `sendTo` are copied before those return.
 */
import type { NodeId } from '../../protocol/lsn.ts'
import type { Disk } from '../disk/disk.ts'
import type { VolumeKeys } from '../encryption/volume-keys.ts'
import type { NodeOptions } from './node-options.ts'

export interface NodePort {
  /** Chosen when the disk is formatted, so that an emptied disk is never mistaken for the old one. */
  readonly incarnation: string
  /** Receives one complete message. Invalid requests are answered with an error; nothing is thrown for them. */
  receive(connection: number, type: number, body: Uint8Array): void
  /** Tells that a part of a message has arrived, so the other end is alive. */
  receiving?(connection: number): void
  /** Connection numbers are never reused, so the node can forget this one. */
  connectionClosed(connection: number): void
  /** Called after a batch of messages: makes the appended log durable, then sends the acknowledgements. */
  commit(): void
  /** Answers reads whose bytes the disk has loaded meanwhile. @returns when to call it again; also call it after messages */
  retryReads?(): number
  /** Runs one slice of background work, about 1 ms at most. @returns whether there is more to do now */
  background(): boolean
  /** Periodic duties, at least every 20 ms unless a single other call takes longer, or the node rests. */
  tick(): void
  /** Stores how far its volumes are complete (`segment/complete-marks.ts`). Call it every few seconds, and before `close`. */
  saveMarks?(): void
  /** Whether no duty is due within a second, unless a message arrives. */
  readonly isResting: boolean
  /** Shuts the node down cleanly; never called after the node has thrown. */
  close(): void
}

/** The dependencies of a node. Any exception that a node throws stops its thread and is logged. */
export interface NodeDependencies {
  /** Monotonic, in ms with fractions; from an arbitrary start. */
  now(): number
  /** Ms since 1970. May jump. */
  wallClock(): number
  /** Returns a number in [0, 1). */
  random(): number
  /** Default: none. */
  readonly volumeKeys?: VolumeKeys
  /**
   * Sends one message on a connection that `receive` has named; the first of the concatenated parts begins with the type
   * byte. Nothing happens when the connection is closed. It is closed when too many bytes wait for it.
   */
  reply(connection: number, message: readonly Uint8Array[]): void
  /** Sends one message to a peer ("host:port"). The message is lost when the peer is unreachable or reads too slowly. */
  sendTo(address: string, message: readonly Uint8Array[]): void
}

export interface NodeConfig {
  readonly node: NodeId
  readonly zone: string
  /** Where peers and writers reach this node, "host:port". */
  readonly address: string
}

/** The type of `createStorageNode`, which a module with a storage node exports. */
export type CreateNode = (
  dependencies: NodeDependencies,
  disk: Disk,
  config: NodeConfig,
  options?: NodeOptions,
) => NodePort
