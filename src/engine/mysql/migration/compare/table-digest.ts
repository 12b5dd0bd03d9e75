/** Compares a table's rows by digests, which depend neither on their order nor on the server's version. */

import { hash } from 'node:crypto'
import { identifier } from '../../sql/quoting.ts'
import { readValues } from '../../wire/messages.ts'
import {
  type Column,
  exactValue,
  isJson,
  quotedName,
  releasingLocks,
  type Table,
  writableColumns,
} from '../catalog/tables.ts'
import { type Session, unlessError } from '../connection/session.ts'
import { digitsOf } from '../load/exact-json.ts'

interface Digest {
  readonly rows: number
  readonly sum: string
}

/** Types whose text is short, and has no comma. */
const PLAIN_TYPE = /^(?:(?:tiny|small|medium|big)?int|decimal|float|double|date|time|datetime|timestamp|year)$/
const SHORT_STRING_TYPE = /^(?:(?:var)?(?:char|binary)|bit)$/
/** 60 bits fit into a BIGINT. */
const HASH_DIGITS = 15
/** An unknown database, column or table, and a table that is newer than the snapshot. */
const CHANGED_BY_DDL = [1049, 1054, 1146, 1412]

/** Hashes long values separately: a concatenation beyond `max_allowed_packet` would be NULL. */
function textOf(column: Column): string {
  const value = exactValue(column)
  if (PLAIN_TYPE.test(column.type)) return `CONCAT(${value})`
  if (column.type === 'enum' || column.type === 'set') return `CONCAT(${value}, ':', HEX(${identifier(column.name)}))`
  if (column.type === 'vector') return `SHA2(HEX(${value}), 256)`
  return SHORT_STRING_TYPE.test(column.type) ? `HEX(${value})` : `SHA2(${value}, 256)`
}

const rowHash = (columns: readonly Column[]): string =>
  `SHA2(CONCAT_WS(',', ''${columns.map((each) => `, IFNULL(${textOf(each)}, 'null')`).join('')}), 256)`

/** An index has the values of a virtual column as the writing session computed them. */
const scanOf = (table: Table): string => `${quotedName(table)} USE INDEX ()`

async function digestOf({ query }: Session, table: Table): Promise<Digest> {
  const [row] = await query(`SELECT COUNT(*) AS count,
    SUM(CAST(CONV(LEFT(${rowHash(table.columns)}, ${HASH_DIGITS}), 16, 10) AS UNSIGNED)) AS sum FROM ${scanOf(table)}`)
  return { rows: Number(row?.count), sum: `${row?.sum}` }
}

/** Gives equal numbers the same text, and keeps all their digits. MySQL 5.7 leaves the line feeds of binary values unescaped. */
const normalizedJson = (text: string): string =>
  JSON.stringify(
    JSON.parse(text.replaceAll('\n', '\\n'), (_, value: unknown, context?: { source: string }) => {
      if (typeof value === 'string') return `"${value}`
      return typeof value === 'number' ? `${value} ${digitsOf(`${context?.source}`)}` : value
    }),
  )

/** Computes a digest from parsed documents, which is slower. Versions print numbers differently: 5.7 has `1` for `1.0`. */
async function jsonDigestOf(session: Session, table: Table): Promise<Digest> {
  const documents = table.columns.filter(isJson).map(({ name }) => identifier(name))
  const others = rowHash(table.columns.filter((each) => !isJson(each)))
  let rows = 0
  let sum = 0n
  await session.run(`SELECT ${others}, ${documents.join(', ')} FROM ${scanOf(table)}`, (row) => {
    const values = readValues(row, documents.length + 1, 'utf8')
    const normalized = values.map((text, i) => (i === 0 || text === null ? text : normalizedJson(text)))
    rows++
    sum += hash('sha256', JSON.stringify(normalized), 'buffer').readBigUInt64BE()
  })
  return { rows, sum: `${sum}` }
}

/** @param sides the source and the target, each in a transaction @returns how the rows differ */
export async function compareRows(
  sides: readonly Session[],
  table: Table,
  digest = digestOf,
): Promise<string | undefined> {
  const [expected, found] = await Promise.all(
    sides.map((each) => releasingLocks(each, () => unlessError(CHANGED_BY_DDL, digest(each, table)))),
  )
  if (expected === undefined || found === undefined) return 'was altered during the comparison'
  if (expected.rows !== found.rows) return `has ${expected.rows} rows in the source, but ${found.rows} in the target`
  if (expected.sum === found.sum) return undefined
  if (digest === digestOf && table.columns.some(isJson)) return compareRows(sides, table, jsonDigestOf)
  const columns = writableColumns(table)
  if (columns.length === table.columns.length) return 'has other values in the source'
  return (await compareRows(sides, { ...table, columns })) ?? 'has other values of generated columns in the source'
}
