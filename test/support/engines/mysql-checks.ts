/** Checks the files and tables of a MySQL cluster with MySQL's own programs. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findVolume } from '../../../src/cli/client/find-volume.ts'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { selectVersion } from '../../../src/engine/mysql/versions/versions.ts'
import { PrivatePrograms } from '../../../src/engine/packages/private-programs.ts'
import { mountFiles } from '../../../src/fuse/fuse-mount.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { attachHistory } from '../../../src/instance/files/history-files.ts'
import { DATA_FOLDER } from '../../../src/instance/resources/instance-folder.ts'
import type { Lsn, VolumeId } from '../../../src/protocol/lsn.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { type Fleet, openFleet } from '../../../src/volume/tcp-fleet.ts'
import { runProgram } from '../filesystem/fuse-mounts.ts'
import type { RegionHome } from '../region/region-home.ts'
import { engineHome } from './postgres-instance.ts'

/** The system's, two for undo, the data dictionary, and two of the load. */
const TABLESPACES_MIN = 6

type Query = (statement: string) => Promise<readonly Readonly<Record<string, unknown>>[]>

/** Checks rows and indexes of all tables. @returns a problem for each one that is damaged */
export async function checkTables(query: Query): Promise<readonly string[]> {
  const tables = await query(`SELECT CONCAT('\`', table_schema, '\`.\`', table_name, '\`') AS name
    FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND engine = 'InnoDB'`)
  const checks = await query(`CHECK TABLE ${tables.map(({ name }) => name).join(', ')} EXTENDED`)
  return checks.flatMap(({ Table, Msg_text }) => (Msg_text === 'OK' ? [] : [`table ${Table}: ${Msg_text}`]))
}

/** Checks all pages of all tablespaces with `innochecksum`. @param at default: the newest LSN @returns a problem for each file */
export async function checkPages(fleet: Fleet, volume: VolumeId, at?: Lsn): Promise<readonly string[]> {
  const { folder: programs } = await installMysql(engineHome, selectVersion().name, undefined)
  const [innochecksum, ...options] = new PrivatePrograms(programs).command('usr/bin/innochecksum')
  const view = await fleet.volumes.view(volume, at)
  const folder = mkdtempSync(join(tmpdir(), 'borealis-past-'))
  const mount = await mountFiles(folder, await attachHistory(view))
  try {
    const script = `cd "$0"; count=0
      for file in $(find . -name '*.ibd' -o -name 'undo_0*' -o -name 'ibdata*'); do
        count=$((count + 1)); "$@" "$file" || echo "$file"
      done
      [ $count -ge ${TABLESPACES_MIN} ] || echo "there are only $count tablespaces"`
    const data = join(folder, DATA_FOLDER)
    const { output } = await runProgram('sh', ['-c', script, data, innochecksum, ...options])
    return output.split('\n').filter(Boolean)
  } finally {
    await mount.unmount()
    await view.close()
    rmSync(folder, { recursive: true })
  }
}

/** Checks the pages of the demo cluster as they are now. */
export async function checkNewestPages({ root }: RegionHome): Promise<readonly string[]> {
  const registry = SqliteRegistry.open(homeAt(root).registry)
  const fleet = openFleet(registry)
  try {
    return await checkPages(fleet, await findVolume(homeAt(root), 'demo'))
  } finally {
    fleet.close()
    registry.close()
  }
}
