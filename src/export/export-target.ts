/**
 * Where exports are written. The files of a table appear together, when all of them are complete: a table is never there with only a
 * part of its rows.
 */

export interface ExportTarget {
  /** Deletes what an interrupted export has left of a table. @param folder as `tableFolders` names it @throws StoreError */
  clear(folder: string): Promise<void>
  /** Stores a file of a table durably, but not visibly. The local file is deleted or moved. @throws StoreError */
  add(folder: string, name: string, localFile: string): Promise<void>
  /** Makes the files of a table visible. @param markers empty files that are created last @throws StoreError */
  publish(folder: string, markers: readonly string[]): Promise<void>
  /** Creates or replaces a file in the root of the export. @throws StoreError */
  describe(name: string, content: string): Promise<void>
  /** Removes temporary data after an export, complete or not. Published tables stay. */
  cleanUp(): Promise<void>
}
