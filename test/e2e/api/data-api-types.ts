/** Runs the table of types in docs/reference/data-api-types.md against a cluster. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DataApiCluster, EngineName } from '../../support/api/data-api.ts'

const PAGE = join(import.meta.dirname, '../../../docs/reference/data-api-types.md')

const codeIn = (cell = ''): string[] => [...cell.matchAll(/`([^`]+)`/g)].map(([, code]) => code ?? '')

function documentedTypes(engine: EngineName) {
  const lines = readFileSync(PAGE, 'utf8').split('\n')
  return lines
    .filter((line) => line.startsWith(`| ${engine} | `))
    .map((line) => {
      const [, , types, placeholder, parameter, hint, result = ''] = line.split('|').map((cell) => cell.trim())
      const [value] = codeIn(parameter)
      const field = result === 'the same' ? value : codeIn(result)[0]
      assert(field !== undefined || result === 'unsupported', line)
      return { types: codeIn(types), placeholder: codeIn(placeholder)[0] ?? '', value, hint: codeIn(hint)[0], field }
    })
}

type TypeRow = ReturnType<typeof documentedTypes>[number]

/** Each type of the row gets a column. */
async function checkRow(cluster: DataApiCluster, table: string, { types, placeholder, value, hint, field }: TypeRow) {
  await cluster.execute(`CREATE TABLE ${table} (${types.map((type, at) => `c${at} ${type}`)})`)
  const insert = `INSERT INTO ${table} VALUES (${types.map((type) => placeholder.replace('TYPE', type))})`
  const typeHint = hint === undefined ? '' : `,"typeHint":"${hint}"`
  // A type is also refused in a result without rows.
  if (value !== undefined) {
    const { status, text } = await cluster.post(insert, `"parameters":[{"name":"v","value":${value}${typeHint}}]`)
    assert.equal(status, 200, `${types}: ${text}`)
  }
  if (field === undefined) {
    for (const [at, type] of types.entries())
      assert.equal((await cluster.post(`SELECT c${at} FROM ${table}`)).error, 'UnsupportedResultException', type)
    return
  }
  const expected = `{"records":[[${types.map(() => field)}]],"numberOfRecordsUpdated":0}`
  assert.equal((await cluster.post(`SELECT * FROM ${table}`)).text, expected, `${types}`)
  // MySQL returns the rows of prepared statements in another format.
  const parameters = [{ name: 'one', value: { longValue: 1 } }]
  assert.equal((await cluster.post(`SELECT * FROM ${table} WHERE :one = 1`, { parameters })).text, expected, `${types}`)
}

/** @param missing types that the server does not have */
export async function checkDocumentedTypes(
  cluster: DataApiCluster,
  engine: EngineName,
  missing: readonly string[] = [],
) {
  const rows = documentedTypes(engine).filter(({ types }) => !types.some((type) => missing.includes(type)))
  assert(rows.length > 15)
  for (const [index, row] of rows.entries()) await checkRow(cluster, `types_${index}`, row)
}

/** Checks that PostgreSQL has no type that the Data API returns although the table does not list it. */
export async function checkOtherTypesAreUnsupported(cluster: DataApiCluster): Promise<void> {
  const supported = documentedTypes('PostgreSQL').flatMap(({ types, field }) => (field === undefined ? [] : types))
  const listed = supported.map((type) => type.replace(/^char\(.*/, 'bpchar').replace(/\(.*/, ''))
  const types = await cluster.rows(`SELECT typname FROM pg_type WHERE typnamespace = 'pg_catalog'::regnamespace
    AND typtype IN ('b', 'r', 'm') AND typname NOT LIKE '\\_%'`)
  for (const [name] of types.filter(([each]) => !listed.includes(`${each}`)))
    assert.equal((await cluster.post(`SELECT NULL::"${name}"`)).error, 'UnsupportedResultException', `${name}`)
}
