/** The messages between the region and the process of an export. */

/** Only shown in the export's description. */
export interface ExportDetails {
  readonly sourceArn: string
  readonly exportOnly: readonly string[]
  /** The time of the data. */
  readonly snapshotMs: number
  readonly startedMs: number
  readonly bucket: string
  readonly prefix: string
  readonly iamRoleArn: string
  readonly kmsKeyId: string
}

export interface ExportedTable {
  readonly target: string
  /** The size of the table's Parquet files. */
  readonly bytes: number
  readonly startedMs: number
  readonly endedMs: number
}

export interface SkippedTable {
  readonly target: string
  readonly reason: string
}

export interface ExportRequest {
  /** `ExportTaskIdentifier`: the name of the folder that is created. */
  readonly id: string
  /** The home, in which programs are installed. */
  readonly home: string
  /** A folder for the file that is being written. It is emptied first. */
  readonly workFolder: string
  /** The location of the target: a folder, or in S3. */
  readonly location: string
  readonly engine: string
  /** The folder of the engine's socket. */
  readonly runFolder: string
  readonly port: number
  /** Tables that an interrupted export has completed. */
  readonly exported: readonly ExportedTable[]
  readonly details: ExportDetails
}

/** The region sends the request first. */
export type ExportCommand = ExportRequest | { readonly abort: true }

export type ExportReport =
  /** How much has been read of all tables, from 0 to 1. */
  | { readonly progress: number }
  | { readonly exported: ExportedTable }
  | { readonly done: ExportResult }
  /** @param canRetry whether it may succeed later */
  | { readonly error: string; readonly canRetry: boolean }

export interface ExportResult {
  readonly bytes: number
  readonly tables: number
  readonly skipped: readonly SkippedTable[]
}
