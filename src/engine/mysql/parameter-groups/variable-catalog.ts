/**
 * The variables of a MySQL server, as it describes them: types, ranges, defaults, and whether they can be changed while it
 * runs. A server on a copy of the template is asked once for each installed version; the answer is kept next to its programs.
 */

import { readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { makeOwnedFolder } from '../../../system/files/owned-files.ts'
import { engineAccount, letThrough } from '../../../system/process/account.ts'
import { copyDatabase } from '../../files/database-copy.ts'
import { makeTemporaryFolder, moveIntoPlace } from '../../installation/installation-folder.ts'
import { runProgram } from '../../process/program.ts'
import { PROCESS_FILE } from '../files/data-directory.ts'
import { socketFile } from '../files/socket-file.ts'
import type { MysqlInstallation } from '../installation/installation.ts'
import { ensureTemplate } from '../installation/template.ts'
import { optionFile, optionLine, optionName } from '../parameters/configuration.ts'
import { MysqlServer } from '../process/mysql-server.ts'
import { MysqlError, type Query, type Row } from '../sql/session.ts'

export interface ServerVariable {
  readonly name: string
  readonly description: string
  readonly type: 'boolean' | 'integer' | 'float' | 'string'
  readonly least: string | null
  readonly most: string | null
  readonly defaultValue: string
  readonly isDynamic: boolean
}

/** Changes with `ServerVariable`. */
const FORMAT = 2
const HELP_DEADLINE_MS = 60_000
const QUESTIONS_DEADLINE_MS = 60_000

/** ER_INCORRECT_GLOBAL_LOCAL_VAR */
const READ_ONLY = 1238

const TYPES: Readonly<Record<string, ServerVariable['type']>> = {
  Boolean: 'boolean',
  Integer: 'integer',
  Numeric: 'float',
}

/** Servers before 9.0 do not tell the type. */
const guessType = (value: string): ServerVariable['type'] =>
  /^(?:ON|OFF)$/.test(value)
    ? 'boolean'
    : /^-?\d+$/.test(value)
      ? 'integer'
      : /^\d+\.\d+$/.test(value)
        ? 'float'
        : 'string'

async function isDynamic(query: Query, name: string): Promise<boolean> {
  try {
    await query(`SET GLOBAL ${name} = @@GLOBAL.${name}`)
    return true
  } catch (error) {
    // Others refuse this value, such as none at all.
    return error instanceof MysqlError && error.number !== READ_ONLY
  }
}

async function askForVariables(query: Query, options: ReadonlySet<string>): Promise<readonly ServerVariable[]> {
  const values = await query('SHOW GLOBAL VARIABLES')
  const byName = (rows: readonly Row[]): ReadonlyMap<string | null, Row> =>
    new Map(rows.map((row) => [row.VARIABLE_NAME ?? null, row]))
  const ranges = byName(await query('SELECT * FROM performance_schema.variables_info'))
  const known = byName(await query('SELECT * FROM performance_schema.variables_metadata').catch(() => []))
  const variables: ServerVariable[] = []
  for (const { Variable_name: name, Value: value } of values) {
    if (name === null || name === undefined || !options.has(optionName(name))) continue
    // The same variable has a name with `replica` or `source`.
    if (/^(?:slave|master)_/.test(name)) continue
    const { DATA_TYPE: type, DOCUMENTATION: description } = known.get(name) ?? {}
    const { MIN_VALUE: least = null, MAX_VALUE: most = null } = ranges.get(name) ?? {}
    const hasRange = least !== most
    variables.push({
      name,
      description: description ?? '',
      type: type ? (TYPES[type] ?? 'string') : guessType(value ?? ''),
      least: hasRange ? least : null,
      most: hasRange ? most : null,
      defaultValue: value ?? '',
      isDynamic: await isDynamic(query, name),
    })
  }
  return variables
}

/** Names of variables that can be set at the start. @param help output of `mysqld --verbose --help` */
export function startOptions(help: string): ReadonlySet<string> {
  const table = help.slice(help.search(/^-{5,}/m))
  return new Set([...table.matchAll(/^([a-z][\w-]*) /gm)].map(([, name = '']) => name.replaceAll('-', '_')))
}

async function inspect(installation: MysqlInstallation, folder: string): Promise<readonly ServerVariable[]> {
  const { server, options } = installation
  const account = engineAccount()
  await letThrough(folder, account)
  const [data, run, logs] = [join(folder, 'data'), join(folder, 'run'), join(folder, 'logs')]
  for (const each of [run, logs]) await makeOwnedFolder(each, account)
  const [program, ...first] = server
  const help = await runProgram(program, [...first, '--no-defaults', '--verbose', '--help'], {
    account,
    deadlineMs: HELP_DEADLINE_MS,
  })
  await copyDatabase({ template: await ensureTemplate(installation), directory: data, account })
  const settings = {
    ...options,
    datadir: data,
    socket: socketFile(run),
    pid_file: join(data, PROCESS_FILE),
    log_error: join(logs, 'mysql-error.log'),
    secure_file_priv: 'NULL',
    skip_networking: 'ON',
    mysqlx: 'OFF',
  }
  const lines = Object.entries(settings).map(([name, value]) => optionLine(name, value))
  await writeFile(optionFile(run), ['[mysqld]', ...lines, ''].join('\n'), { mode: 0o644 })
  const paths = { data, run, temporary: run, logs, instance: folder }
  const mysql = new MysqlServer({ installation, paths, account, cgroup: undefined }, () => {})
  try {
    await mysql.start(
      async () => {},
      async () => {},
    )
    return await mysql.session((query) => askForVariables(query, startOptions(help.output)), QUESTIONS_DEADLINE_MS)
  } finally {
    await mysql.kill()
  }
}

/** @throws EngineError */
export async function serverVariables(installation: MysqlInstallation): Promise<readonly ServerVariable[]> {
  const path = join(dirname(installation.folder), `mysql-variables-${installation.cacheKey}-${FORMAT}`)
  const file = 'variables.json'
  const known = await readFile(join(path, file), 'utf8').catch(() => undefined)
  if (known !== undefined) return JSON.parse(known) as readonly ServerVariable[]
  const temporary = await makeTemporaryFolder(path)
  const finished = await makeTemporaryFolder(path)
  try {
    const variables = await inspect(installation, temporary)
    await writeFile(join(finished, file), `${JSON.stringify(variables, null, 1)}\n`)
    await moveIntoPlace(finished, path)
    return variables
  } finally {
    for (const folder of [temporary, finished]) await rm(folder, { recursive: true, force: true })
  }
}
