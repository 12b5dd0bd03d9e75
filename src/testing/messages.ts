/**
 * The messages that a test process and the process of its region (`region-main.ts`) send each other: lines of JSON over the
 * standard input and output of the latter. Requests are answered in any order.
 */

/**
 * Where clusters have their data. `volume`: as in production, which needs the right to mount file systems. `folder`: in an
 * ordinary folder, without copies, readers and recovery by another instance.
 */
export type ClusterStorage = 'volume' | 'folder'

export interface RegionOptions {
  readonly engine: string | undefined
  readonly engineVersion: string | undefined
  readonly readers: number
  readonly database: string | undefined
  readonly parameters: Readonly<Record<string, string>>
  /** undefined: volumes, or folders where file systems cannot be mounted. */
  readonly storage: ClusterStorage | undefined
}

export interface StartedCluster {
  /** How clients connect. */
  readonly url: string
  readonly readerUrl: string
  readonly storage: ClusterStorage
  /** Why it has no volume although none was refused; null otherwise. */
  readonly notice: string | null
}

/** Arguments and results by operation. */
export interface Operations {
  start: { takes: RegionOptions; answers: StartedCluster }
  snapshot: { takes: null; answers: null }
  reset: { takes: null; answers: null }
  stop: { takes: null; answers: null }
}

export type Operation = keyof Operations

export interface Request {
  readonly id: number
  readonly operation: Operation
  readonly argument: Operations[Operation]['takes']
}

export type Message =
  /** Progress, for users. */
  | { readonly progress: string }
  | { readonly id: number; readonly result: Operations[Operation]['answers'] }
  /** The message is for users. */
  | { readonly id: number; readonly error: string }
