/** Where the records of activity streams go. */
export interface ActivityTarget {
  /**
   * Resolves when all records are stored. If it fails, some of them may be stored, and the caller repeats all.
   * @param stream `streamName` @param source records of the same source stay in order
   */
  put(stream: string, source: string, records: readonly string[]): Promise<void>
}
