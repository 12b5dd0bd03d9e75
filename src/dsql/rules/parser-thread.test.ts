import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { loadParser, parseText } from './parse-text.ts'

const ROOT = join(import.meta.dirname, '../../..')
const NEEDED = [
  'package.json',
  'src/dsql',
  'src/engine/postgres/sql',
  'src/system',
  'node_modules/libpg-query',
  'node_modules/@pgsql',
]

it('starts parser threads without the installation once one was preloaded', async () => {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'borealis-parser-'))
  for (const path of NEEDED) cpSync(join(ROOT, path), join(copy.path, path), { recursive: true, dereference: true })
  const threads: typeof import('./parser-thread.ts') = await import(join(copy.path, 'src/dsql/rules/parser-thread.ts'))
  await Promise.all([threads.preloadParserThread(), loadParser()])
  copy.remove()
  for (const text of ['SELECT 1; TRUNCATE t', 'SELECT FROM FROM']) {
    await using thread = threads.startParserThread()
    thread.postMessage(text)
    assert.deepEqual(await once(thread, 'message'), [parseText(text)])
  }
})
