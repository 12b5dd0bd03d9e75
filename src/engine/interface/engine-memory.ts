/** The memory of a serverless instance's engine, which changes while the engine runs. */

export interface CacheUse {
  /** The memory that the cache occupies. */
  readonly bytes: number
  /** A counter of data that was read into the cache. It restarts with the cache's process. */
  readonly missedBytes: number
}

/** A cache that does not shrink by itself when its memory is needed, unlike the kernel's page cache. */
export interface ResizableCache {
  /** @returns the size of the cache in an instance with this much memory */
  bytesFor(memoryBytes: number): number
  read(): Promise<CacheUse>
}

export interface EngineMemory {
  /** The size of buffers that only a restart can change. */
  readonly fixedBytes: number
  /** Undefined: the engine relies on the kernel's page cache. */
  readonly cache?: ResizableCache
  /**
   * Adapts the running engine to this much memory, without ending a session. Calls must not overlap.
   * @returns false if an earlier change is still in progress: then nothing was changed
   */
  resize(memoryBytes: number): Promise<boolean>
  /** Releases what `read` and `resize` have opened. Call it when the engine has ended. */
  close(): void
}
