/** The requests with which `borealis support-bundle` collects from a host. Agents of earlier versions lack them. */

export interface OwnLogFile {
  readonly name: string
  /** Stays the same when the file is renamed. */
  readonly id: string
  readonly bytes: number
  readonly writtenMs: number
}

export interface SupportFiles {
  /** Versions and figures, with no text of users or engines. */
  readonly facts: Readonly<Record<string, unknown>>
  /** The logs of Borealis's processes, without those that record requests of users. */
  readonly logs: readonly OwnLogFile[]
}

/** The end of a longer log is enough for the last hours, and does not delay heartbeats on a slow link. */
export const LOG_TAIL_BYTES = 2 << 20

export interface SupportOperations {
  listSupportFiles: { takes: Readonly<Record<string, never>>; answers: SupportFiles }
  /** Answers with the end of a log, unmasked, compressed with gzip and in base64; null when the file is gone. */
  readOwnLog: { takes: OwnLogFile; answers: string | null }
}
