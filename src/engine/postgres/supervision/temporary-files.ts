/**
 * Temporary files that the processes of an engine write for sorts and hashes. `temp_file_limit` applies to each process
 * separately, and parallel queries have many: without a limit for all of them, one query could fill the disk that the storage
 * nodes use.
 */
import { below, type ConfinedPath, listNames, statEntry } from '../../../system/files/confined-files.ts'

/** `pgsql_tmp1234.0`, and folders of parallel queries `pgsql_tmp1234.0.fileset`: the number is that of the leading process. */
const OWNER = /^pgsql_tmp(\d+)\./

async function bytesIn(path: ConfinedPath): Promise<number> {
  const found = await statEntry(path).catch(() => undefined)
  if (found === undefined) return 0
  if (!found.isDirectory()) return found.size
  const names = await listNames(path).catch(() => [])
  const all = await Promise.all(names.map((name) => bytesIn(below(path, name))))
  return all.reduce((sum, bytes) => sum + bytes, 0)
}

/** @returns bytes by leading process */
export async function temporaryFiles(folder: string): Promise<ReadonlyMap<number, number>> {
  const bytes = new Map<number, number>()
  for (const name of await listNames(below(folder)).catch(() => [])) {
    const pid = Number(OWNER.exec(name)?.[1] ?? 0)
    bytes.set(pid, (bytes.get(pid) ?? 0) + (await bytesIn(below(folder, name))))
  }
  return bytes
}
