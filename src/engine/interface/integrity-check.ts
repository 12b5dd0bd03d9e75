/** The result of an engine's own checks of its tables and indexes. */

export interface IntegrityReport {
  /** The number of tables that were checked, with their indexes. It includes the engine's catalogs. */
  readonly tables: number
  /** The first findings, which name tables and indexes. Empty if all are intact. */
  readonly problems: readonly string[]
}

/** A check ends after this many findings. */
export const FINDINGS_MAX = 10
/** The limit for a whole verification of a backup, and so for each of its sessions. */
export const VERIFICATION_MS_MAX = 86_400_000
