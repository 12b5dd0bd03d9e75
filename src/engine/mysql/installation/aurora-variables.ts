/** Gives servers the variables `aurora_version` and `aurora_server_id`, by which clients recognise Aurora. */
import { existsSync, statSync } from 'node:fs'
import { rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { runProgram } from '../../process/program.ts'
import { AURORA_RELEASE } from '../versions/versions.ts'
import type { MysqlInstallation } from './installation.ts'
import { variablesPlugin } from './variables-plugin.ts'

const FILE = 'aurora.so'
const VERSION_DEADLINE_MS = 30_000

/** @returns whether the plugin is in the folder, where it is created if necessary. Several processes may do so at once */
async function ensurePlugin({ server }: MysqlInstallation, folder: string): Promise<boolean> {
  const path = join(folder, FILE)
  const [program, ...first] = server
  // The plugin is made for one release, and an installed server may have been updated.
  if (existsSync(path) && statSync(path).mtimeMs >= statSync(program).ctimeMs) return true
  const { output } = await runProgram(program, [...first, '--no-defaults', '--version'], {
    deadlineMs: VERSION_DEADLINE_MS,
  })
  const plugin = variablesPlugin(/\bVer (\d+\.\d+\.\d+)/.exec(output)?.[1] ?? '')
  if (plugin === undefined) return false
  const temporary = `${path}.${process.pid}`
  try {
    await writeFile(temporary, plugin, { mode: 0o644 })
    await rename(temporary, path)
  } finally {
    await rm(temporary, { force: true })
  }
  return true
}

/**
 * Options for a server of the installation. A server that `BOREALIS_MYSQL` names has no such variables, since its plugin folder
 * is not ours.
 */
export async function auroraVariables(
  installation: MysqlInstallation,
  instance: string,
): Promise<Readonly<Record<string, string>>> {
  const folder = installation.options['plugin-dir']
  if (folder === undefined || !(await ensurePlugin(installation, folder))) return {}
  // A server that cannot load the plugin starts without it.
  return { 'plugin-load-add': FILE, 'loose-aurora-version': AURORA_RELEASE, 'loose-aurora-server-id': instance }
}
