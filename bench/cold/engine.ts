/** What the benchmark needs from an engine. */
import type { VolumeServer } from '../pgbench/volume-server.ts'

export interface Server {
  /** The directory with its socket. */
  readonly run: string
  readonly port: number
}

export interface Side extends Server {
  readonly name: string
  /** Contains its data, and for a volume also the storage nodes. */
  readonly folder: string
  readonly volume?: VolumeServer | undefined
}

export interface Start {
  readonly name: string
  /** Selects a second before the start. */
  readonly warm: number
  /** The same for each second from the first connection on. */
  readonly rates: readonly number[]
}

export interface ColdEngine {
  readonly pageBytes: number
  /** Creates a table whose pages compress to about a half. pgbench's own shrink to a twelfth. */
  fill(server: Server): Promise<void>
  /** Loads the table and its index into the buffers. */
  prewarm(server: Server): Promise<void>
  /** Saves the list of hot pages now, which the writer would do within a minute. */
  saveHotPages(server: Server, dataDirectory: string): Promise<void>
  accepts(server: Server): Promise<boolean>
  /** Selects or updates random rows by their key. @returns the number of statements in each second */
  load(server: Server, kind: 'select' | 'update', clients: number, seconds: number): Promise<number[]>
  /** Counts the pages that were read into the buffers. */
  misses(server: Server): Promise<number>
  /** The path of the table's first file. */
  tableFile(server: Server): Promise<string>
  /** Starts servers with this much memory each, and always stops them. */
  withSides<T>(
    folder: string,
    names: readonly ('ext4' | 'volume')[],
    memoryMib: number,
    use: (sides: readonly Side[]) => Promise<T>,
  ): Promise<T>
  /** Measures starts on ext4. */
  plainStarts(memoryMib: number, measure: StartMeter): Promise<Start[]>
}

export interface StartMeter {
  warmRate(server: Server): Promise<number>
  /** @param find returns undefined until the server's address is known */
  ratesFromStart(find: () => Promise<Server | undefined>): Promise<number[]>
}

export const sum = (values: readonly number[]): number => values.reduce((all, each) => all + each, 0)
export const mean = (values: readonly number[]): number => sum(values) / values.length
