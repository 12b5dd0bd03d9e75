/** The tables that changed between two states of a cluster's data. Each engine knows to which table a file belongs. */
import type { DataFiles } from './file-rules.ts'

export interface FileChange {
  /** The file's earlier size; null: it did not exist. */
  readonly bytesBefore: number | null
  readonly bytes: number | null
  /** The blocks that were written in the time, as counted in the file. */
  readonly blocks: readonly number[]
}

/** The socket of a server that shows a state. */
export interface StateServer {
  readonly runFolder: string
  readonly port: number
}

export interface DataState {
  /** The files as they were, without what the engine had only in its log. */
  readonly files: DataFiles
  /** Starts a server, unless it runs already. */
  server(): Promise<StateServer>
}

export interface StateComparison {
  readonly from: DataState
  readonly to: DataState
  /** The files that were written, created or removed in the time, by path in the data directory. */
  readonly files: ReadonlyMap<string, FileChange>
  readonly blockBytes: number
}

export interface TableChange {
  readonly database: string
  /** null: the whole database. */
  readonly table: string | null
  /** `altered`: only its definition is another one. */
  readonly change: 'created' | 'dropped' | 'changed' | 'renamed' | 'altered'
  /** The bytes written to the table and its indexes, in whole pages; 0 when it was dropped. */
  readonly writtenBytes: number
}
