/**
 * Only `src/engine/postgres` depends on PostgreSQL: its names, files, WAL, parameters and client programs. All other code
 * works with any engine that implements `src/engine/interface/engine.ts`. Comments and tests may use PostgreSQL as an example.
 */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isTest, parseSource, type SourceFile, sourceFiles } from './source-file.ts'

const ENGINE_FOLDER = 'src/engine/postgres/'
/** The list of engines. */
const ENGINE_LIST = 'src/engine/engines.ts'

const TERMS: readonly RegExp[] = [
  /postgres|postmaster/i,
  /\bpsql\b/,
  /\bpg[._-]/i,
  /\bPG[A-Z]{4,}\b/,
  /\bwal(?:\b|_|[A-Z])|Wal(?:\b|[A-Z])|(?:\b|_)WAL(?:\b|_)/,
  /\b5432\b/,
]

/**
 * Fields that released versions exchange between processes. Their names come from PostgreSQL, but all engines use them.
 */
const RELEASED_FIELDS = /\b(?:walLsn|oldestWal|walFrom|walFolder)\b/g
/** SQLite also has a write-ahead log. */
const SQLITE = /journal_mode = WAL|wal_checkpoint/g

function engineTerms({ path, code, imports }: SourceFile): string[] {
  if (path.startsWith(ENGINE_FOLDER) || path === ENGINE_LIST || isTest(path)) return []
  const text = code.replace(RELEASED_FIELDS, '').replace(SQLITE, '')
  const found = TERMS.flatMap((term) => term.exec(text)?.[0] ?? [])
  const imported = imports.filter((specifier) => /engine\/postgres\/|^pg$/.test(specifier))
  return [...found, ...imported].map((what) => `${path}: ${what}`)
}

describe('engines', () => {
  it('are only named in their own folders', () => {
    assert.deepEqual(sourceFiles('src/**/*.ts').flatMap(engineTerms), [])
  })

  it('are recognised by names, files, client programs and imports, but not in comments', () => {
    for (const text of [
      "const engine = 'aurora-postgresql'",
      "spawn('psql')",
      "const folder = 'pg_wal'",
      'const { PGPASSWORD } = process.env',
      'const walPosition = 1',
      'const newestWal = 1',
      'const port = 5432',
      "import { x } from '../engine/postgres/x.ts'",
      "import pg from 'pg'",
    ])
      assert.notDeepEqual(engineTerms(parseSource('src/api/a.ts', text)), [], text)
    for (const text of [
      '// PostgreSQL writes it to pg_wal',
      'const wall = 1',
      'const renewalPlan = 1',
      'report.walLsn',
    ])
      assert.deepEqual(engineTerms(parseSource('src/api/a.ts', text)), [], text)
  })
})
