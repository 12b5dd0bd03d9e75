/**
 * Serves a new volume as a folder, with the rules for the files of MySQL, until its parent ends or disconnects:
 *
 *   node test/external/mysql-suite/volume-server.ts REGISTRY FOLDER
 *
 * MySQL's test suite has its folder in `FOLDER/data`, with several data directories in it.
 */
import { mkdtempSync, openSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { FileRules } from '../../../src/engine/interface/file-rules.ts'
import { MYSQL_FILES } from '../../../src/engine/mysql/files/file-rules.ts'
import { mountFiles } from '../../../src/fuse/fuse-mount.ts'
import { openWriter } from '../../../src/instance/file-server/writer-files.ts'
import { RealFile } from '../../../src/storage/disk/real-file.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { openFleet } from '../../../src/volume/tcp-fleet.ts'

const CACHE_BYTES = 128 << 20
/** MySQL does not use it. */
const SCRATCH_BYTES_MAX = 1 << 20
/** `var/mysqld.1/data/`, `2/mysqld.1/data/` */
const DATA_DIRECTORY = /^(?:.*\/)?mysqld\.\d+\/data\//

const RULES: FileRules = {
  ...MYSQL_FILES,
  ruleOf: (path, type) => MYSQL_FILES.ruleOf(path.replace(DATA_DIRECTORY, ''), type),
}

const logError = (what: string, error: unknown): void => console.error(`${what}:`, error)

const [registry = '', path = ''] = process.argv.slice(2)
const fleet = openFleet(SqliteRegistry.open(registry))
const folder = mkdtempSync(join(tmpdir(), 'borealis-scratch-'))
const scratch = new RealFile('the scratch file', openSync(join(folder, 'scratch'), 'w+'))
rmSync(folder, { recursive: true })
const served = await openWriter({
  engine: 'mysql',
  rules: RULES,
  fleet,
  volume: await fleet.volumes.create(),
  folder,
  cacheBytes: CACHE_BYTES,
  scanBytesMax: CACHE_BYTES,
  scratch: { file: scratch, bytesMax: SCRATCH_BYTES_MAX },
  left: undefined,
  isWanted: () => true,
  onFenced: () => process.exit(1),
  onError: logError,
})
const mount = await mountFiles(path, served.files, { onFailure: logError })
const stop = (): void => void mount.unmount({ releaseMsMax: 5000 })
process.on('SIGTERM', stop)
process.once('disconnect', stop)
process.send?.({ ready: true })
await mount.ended
process.exit(0)
