/** Asks the server whether it accepts values, without starting it on any data. */
import { engineAccount } from '../../../system/process/account.ts'
import type { InvalidValue } from '../../interface/parameter-definition.ts'
import { runProgram } from '../../process/program.ts'
import { installedTraits, type MysqlInstallation } from '../installation/mysql-installation.ts'
import { CHARACTER_SET, COLLATION, optionValue, withCharacterSet } from './character-set.ts'
import { optionName } from './configuration.ts'
import { CONNECTION_COLLATION, withOptions } from './connection-character-sets.ts'

const CHECK_DEADLINE_MS = 30_000

/** The errors for these do not name the option, so each is checked by itself. */
const NAMES = [
  [CHARACTER_SET, 'character set'],
  ['character_set_filesystem', 'character set'],
  [COLLATION, 'collation'],
  [CONNECTION_COLLATION, 'collation'],
  ['lc_messages', 'locale'],
  ['lc_time_names', 'locale'],
] as const
const OPTION_FOR = { 'character set': CHARACTER_SET, collation: COLLATION, locale: 'lc_messages' }
const UNKNOWN_NAME = /Unknown (?:collation|character set|locale)|is not a compiled character set/

/** @param errors what `mysqld --validate-config` reports: `Error while setting value 'abc' to 'binlog_format'` */
export function findRejected(errors: string, names: readonly string[]): InvalidValue | undefined {
  const lines = errors
    .split('\n')
    .flatMap((line) => /\[ERROR\] (?:\[MY-\d+\] \[\w+\] )?(?:\S*mysqld: )?(.*)/.exec(line)?.[1] ?? [])
  for (const line of lines) {
    const name = names.find((each) => line.replaceAll('-', '_').includes(optionName(each)))
    if (name !== undefined) return { name, reason: line }
  }
  return undefined
}

async function errorsOf(installation: MysqlInstallation, values: Readonly<Record<string, string>>): Promise<string> {
  const [{ server, options }, { validation }] = [installation, installedTraits(installation)]
  const [program, ...first] = server
  const fixed = Object.entries({ ...options, 'secure-file-priv': 'NULL' }).map(([name, value]) => `--${name}=${value}`)
  const checked = Object.entries(values).map(([name, value]) => `--${optionName(name)}=${optionValue(name, value)}`)
  const { errors } = await runProgram(program, [...first, '--no-defaults', ...validation, ...fixed, ...checked], {
    account: engineAccount(),
    deadlineMs: CHECK_DEADLINE_MS,
  })
  return errors
}

/** @returns the first value that the server does not accept @throws EngineError */
export async function checkValues(
  installation: MysqlInstallation,
  values: ReadonlyMap<string, string>,
): Promise<InvalidValue | undefined> {
  for (const [name, what] of NAMES) {
    const value = values.get(name)
    if (value === undefined) continue
    if (UNKNOWN_NAME.test(await errorsOf(installation, withCharacterSet({ [OPTION_FOR[what]]: value }))))
      return { name, reason: `the server has no ${what} ${value}` }
  }
  const options = withOptions(Object.fromEntries(values))
  const names = Object.keys(options)
  return names.length === 0 ? undefined : findRejected(await errorsOf(installation, options), names)
}
