/** An engine's rules for turning the files of a running reader into those of a writer (docs/spec/promotion.md). */

/** The reason why a reader is not promoted in place, if its files may differ from the writer's in ways that are not logged. */
export const DIVERGED_READER = 'the reader has not been restarted since a crash, a failover or an upgrade of Borealis'

/** Where the content of a file comes from. Paths are relative to the data directory, which is ''. */
export type Origin =
  /** The volume's file, or its absence, replaces the reader's. */
  | 'volume'
  /** The reader's file is copied to the volume. */
  | 'reader'
  /** The volume's file gets the reader's size, apart from empty pages at its end, and those of its `changedPages` that replace the volume's. */
  | 'pages'
  /** The engine keeps using the reader's file, which is copied when its first checkpoint as a writer ends. */
  | 'checkpoint'

export interface PromotionPlan {
  /** The end of the volume's log, as `EngineReport.position`. The reader must have replayed exactly this. */
  readonly position: string
  /** The file whose change completes a checkpoint. */
  readonly controlFile: string
  /** The Unix time at which the volume's last checkpoint began. A file that was written since may be ahead of the log. */
  readonly checkpointSeconds: number
  originOf(path: string): Origin
  /** Whether a file continues another one that has reached its largest size. */
  isContinuation(path: string): boolean
  /** Whether a folder contains exactly the reader's names afterwards. Others keep names that only the volume has. */
  isMirrored(folder: string): boolean
  /** The numbers of the pages in a file of this size that the volume may need. The first call reads the log. */
  changedPages(path: string, bytes: number): Promise<readonly number[]>
  /** Whether the volume may need a page of the reader. It tells for one page what `changedPages` tells for all. */
  mayReplace(page: Uint8Array): boolean
  replaces(page: Uint8Array, stored: Uint8Array): boolean
  /** Whether a recovery from the volume's last checkpoint reads this part of the log. */
  isNeededLog(path: string): boolean
  /**
   * Decides what the volume gets when the engine has written its control file.
   * @returns `checkpoint`: the first one as a writer has ended; otherwise new content for the volume's control file, if any
   */
  storedControl(written: Buffer): Buffer | 'checkpoint' | undefined
}
