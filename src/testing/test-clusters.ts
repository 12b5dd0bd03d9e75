/**
 * The interface between the test library and the place where its clusters run. They are on volumes (`volume-clusters.ts`), or
 * in ordinary folders where file systems cannot be mounted (`folder-clusters.ts`).
 */
import type { EngineKind } from '../engine/interface/engine.ts'
import type { SocketAddress } from '../gateway/socket-address.ts'
import type { ClusterStorage, RegionOptions } from './messages.ts'

/** How clients log in to all clusters of a region. */
export interface ClusterLogin {
  readonly engine: EngineKind
  readonly user: string
  readonly password: string
}

export interface TestClusters {
  readonly storage: ClusterStorage
  /** Installs the engine. To be called once, before anything else. @throws UserError */
  prepare(options: RegionOptions, onProgress: (line: string) => void): Promise<ClusterLogin>
  /** Creates an empty cluster. @returns its name when all instances accept connections @throws UserError */
  create(): Promise<string>
  /** Remembers the data of a cluster, for `createFromSnapshot`. Its connections stay open. */
  takeSnapshot(name: string): Promise<void>
  /** Creates a cluster with the data of the last snapshot. @returns as `create` */
  createFromSnapshot(): Promise<string>
  /** Ends a cluster at once. Nothing connects to it any more. */
  remove(name: string): Promise<void>
  /** Where connections to the writer go; undefined while there is none. */
  writerAddress(name: string): SocketAddress | undefined
  readerAddress(name: string): SocketAddress | undefined
  /** Ends all clusters at once, and deletes all data. */
  stop(): Promise<void>
}
