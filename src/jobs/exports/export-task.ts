/** Exports of snapshots and clusters, as the API uses them. */

/** A request of `StartExportTask`. */
export interface NewExport {
  /** `ExportTaskIdentifier`, and the name of the folder that is created. */
  readonly name: string
  readonly source: { readonly type: 'snapshot' | 'cluster'; readonly name: string; readonly arn: string }
  /** Databases, schemas and tables; empty: everything. */
  readonly only: readonly string[]
  /** A bucket, or a location as `BOREALIS_BACKUP_STORE` has it. */
  readonly bucket: string
  /** The path below the bucket or the folder; may be empty. */
  readonly prefix: string
  /** The role and the key are only shown. */
  readonly iamRoleArn: string
  readonly kmsKeyId: string
}

export interface ExportTask extends NewExport {
  /** The RDS API's values. */
  readonly status: 'STARTING' | 'IN_PROGRESS' | 'COMPLETE' | 'CANCELING' | 'CANCELED' | 'FAILED'
  /** The progress, from 0 to 100. */
  readonly percent: number
  /** The time of the data. */
  readonly snapshotMs: number
  /** null while it waits for other exports, and for its data. */
  readonly startedMs: number | null
  readonly endedMs: number | null
  /** The size of the files that the export has written. */
  readonly bytes: number
  readonly failure: string | null
  /** Why some tables are missing. */
  readonly warning: string | null
}

export interface Exports {
  /** Sorted by name. */
  all(): readonly ExportTask[]
  find(name: string): ExportTask | undefined
  /**
   * Resolves when later changes of a cluster are not part of the export.
   * @throws ControlPlaneError `ExportExists`, `ExportTarget`, `ExportSource`, and those of restoring the source
   */
  start(spec: NewExport): Promise<ExportTask>
  /** Tables that are complete stay. @throws ControlPlaneError `ExportNotFound`, `ExportState` unless it is in progress */
  cancel(name: string): ExportTask
}
