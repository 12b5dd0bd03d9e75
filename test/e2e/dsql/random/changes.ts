/** Random statements that change rows, and that change the settings of a session. */
import type { Random } from '../../../../sim/random.ts'
import type { Column, Schema } from './schema.ts'
import { inputText, literal, randomValue } from './values.ts'

export interface RandomStatement {
  readonly sql: string
  /** The data of `COPY FROM STDIN`. */
  readonly input?: string
}

const SETTINGS: Readonly<Record<string, readonly string[]>> = {
  TimeZone: ['UTC', 'Asia/Kathmandu', 'Europe/Amsterdam', 'GMT+0100', 'GMT-20', '-03:30:15'],
  DateStyle: ['ISO, MDY', 'SQL, DMY', 'German', 'Postgres, YMD'],
  IntervalStyle: ['postgres', 'postgres_verbose', 'sql_standard', 'iso_8601'],
  extra_float_digits: ['-15', '0', '3'],
  client_encoding: ['UTF8', 'SQL_ASCII'],
  search_path: ['public', 's0, public', 's1, pg_catalog'],
  application_name: ['dsql_commit', 'ü'],
  role: ['none', 'none', 'none', 'worker'],
  enable_seqscan: ['on', 'off'],
  enable_indexscan: ['on', 'off'],
  'dsql.enable_batched_nestloop': ['on', 'off'],
}

/** The dialect refuses these in `SET`, but code in a `DO` block can change them. */
const HIDDEN_SETTINGS: Readonly<Record<string, readonly string[]>> = {
  bytea_output: ['hex', 'escape'],
  timezone_abbreviations: ['Default', 'India', 'Australia'],
  default_toast_compression: ['pglz', 'lz4'],
  array_nulls: ['on', 'off'],
  transform_null_equals: ['on', 'off'],
  quote_all_identifiers: ['on', 'off'],
}

export function randomSetting(random: Random): string {
  const isHidden = random.chance(0.25)
  const [name, values] = random.pick(Object.entries(isHidden ? HIDDEN_SETTINGS : SETTINGS))
  const call = `set_config('${name}', '${random.pick(values)}', ${random.chance(0.2)})`
  if (isHidden) return `DO $$ BEGIN PERFORM ${call}; END $$`
  return random.pick([`SELECT ${call}`, `SET ${name} = '${random.pick(values)}'`, `RESET ${name}`])
}

export function randomChange(random: Random, { tables }: Schema): RandomStatement {
  const { name: table, columns, constraints } = random.pick(tables)
  const writable = columns.filter(({ isGenerated }) => !isGenerated)
  if (writable.length === 0) return { sql: `INSERT INTO ${table} DEFAULT VALUES` }
  const names = writable.map(({ name }) => name)
  const hasId = columns.some(({ name, baseType }) => name === 'id' && baseType.startsWith('int'))
  const filter = (modulus: number): string =>
    `WHERE ${hasId ? 'coalesce(id, 0)' : 'abs(hashtext(target::text))'} % ${modulus} = ${random.below(modulus)}`
  const value = ({ name, baseType }: Column): string =>
    name === 'id' || name === 'parent' ? `${random.below(60)}` : randomValue(random, baseType)
  const row = (): string => `(${writable.map(value).join(', ')})`
  const column = random.pick(writable)
  /** Reads a value as another table has stored it: maybe compressed, or null in spite of its domain. */
  const copied = (target: Column): string => {
    const sources = tables.flatMap(({ name, columns }) =>
      columns.filter(({ baseType }) => baseType === target.baseType).map((each) => `${each.name} FROM ${name}`),
    )
    return target.name === 'id' ? value(target) : `(SELECT ${random.pick(sources)} OFFSET ${random.below(4)} LIMIT 1)`
  }
  const insert = `INSERT INTO ${table} (${names}) VALUES`
  const update = `UPDATE ${table} AS target SET`
  const key = constraints.find((name) => name.endsWith('key') && !name.endsWith('fkey'))
  const upsert =
    key === undefined ? '' : `ON CONFLICT ON CONSTRAINT ${key} DO UPDATE SET ${column.name} = excluded.${column.name}`
  const field = ({ name, baseType }: Column): string =>
    `"${(name === 'id' ? `${random.below(60)}` : inputText(random, baseType)).replaceAll('"', '""')}"`
  if (random.chance(0.04))
    return { sql: `COPY ${table} (${names}) FROM STDIN (FORMAT csv)`, input: `${writable.map(field)}\n` }
  const kinds = [
    () => `${insert} ${row()}`,
    () => `${insert} ${row()} ON CONFLICT DO NOTHING`,
    () => `${insert} ${row()}, ${row()} ON CONFLICT DO NOTHING`,
    () => `${insert} ${row()} ${upsert}`,
    () => `${insert} (${writable.map(copied).join(', ')})`,
    () => `DO ${literal(`BEGIN ${insert} ${row()}; EXCEPTION WHEN OTHERS THEN NULL; END`)}`,
    () => `${update} ${column.name} = ${value(column)} ${filter(10)}`,
    () => `${update} ${column.name} = ${copied(column)} ${filter(10)}`,
    () => `${update} ${column.name} = ${column.name} ${filter(10)}`,
    () => `${update} ${random.pick(columns).name} = DEFAULT ${filter(10)}`,
    () => `DELETE FROM ${table} AS target ${filter(random.pick([2, 10, 10, 20]))}`,
    () => `SELECT FROM ${table} AS target ${filter(10)} FOR ${random.pick(['UPDATE', 'KEY SHARE'])}`,
  ]
  return { sql: random.pick(kinds)() }
}
