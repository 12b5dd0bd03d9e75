/** Fills MySQL's tables of time zones from those of the host, so that names such as `Europe/Berlin` work. */
import { existsSync } from 'node:fs'
import { engineAccount } from '../../../system/process/account.ts'
import { runProgram } from '../../process/program.ts'
import type { MysqlInstallation } from './installation.ts'

export const ZONES = '/usr/share/zoneinfo'
const PROGRAM = 'mysql_tzinfo_to_sql'
const DEADLINE_MS = 60_000
/** The output has 5 MB. */
const OUTPUT_CHARS_MAX = 32 << 20

const FIRST_STATEMENT = 'INSERT INTO time_zone (Use_leap_seconds)'
const NAME = /INSERT INTO time_zone_name \(Name, Time_zone_id\) VALUES \('([^']+)'/
/** All zones again, some with leap seconds: they would take two thirds of the tables. */
const REPEATED = /^(?:posix|right)\//

/** @param statements what the program prints: some statements for each zone, between those of one transaction */
export function withoutRepeatedZones(statements: string): string {
  const [start = '', ...zones] = statements.split(FIRST_STATEMENT)
  const wanted = zones.filter((zone) => !REPEATED.test(NAME.exec(zone)?.[1] ?? ''))
  const text = [start, ...wanted].join(FIRST_STATEMENT)
  return text.trimEnd().endsWith('COMMIT;') ? text : `${text}COMMIT;\n`
}

/** @returns statements for the schema `mysql`; none if the host has no time zones */
export async function timeZoneStatements(installation: MysqlInstallation): Promise<string> {
  const command = installation.findProgram(PROGRAM)
  if (command === undefined || !existsSync(ZONES)) return ''
  const [program, ...first] = command
  const { status, output } = await runProgram(program, [...first, ZONES], {
    account: engineAccount(),
    deadlineMs: DEADLINE_MS,
    outputCharsMax: OUTPUT_CHARS_MAX,
  })
  return status === 0 ? withoutRepeatedZones(output) : ''
}
