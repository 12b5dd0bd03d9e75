/** The dependencies of all operations on the volumes of a fleet. */
import type { Clock } from '../nodes/clock.ts'
import type { NodeClient } from '../nodes/node-client.ts'
import type { Registry } from '../registry/registry.ts'
import type { BlockReader } from './block-reader.ts'

export interface VolumeDependencies {
  readonly registry: Registry
  readonly client: NodeClient
  readonly blockReader: BlockReader
  readonly clock: Clock
  /** A random number from 0 up to, not including, 1. */
  random(): number
  /**
   * Generates the secret key that signs calls to a volume's nodes. Without a key, nodes accept such calls from any process
   * that can connect to them.
   */
  newKey?(): string
  /** The default of `WriterOptions.recordFormat`. */
  readonly recordFormat?: () => number
  /** Calls back at the end of the current turn of the event loop. */
  defer(callback: () => void): void
  /** Resolves after a time. */
  pause(ms: number): Promise<void>
}
