import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { DataFiles } from '../../interface/file-rules.ts'
import { PAGE_BYTES, POSTGRES_FILES } from './file-rules.ts'

const ruleOf = (path: string) => POSTGRES_FILES.ruleOf(path, 'file')

describe('files that consist of pages', () => {
  it('are tables, indexes and their maps', () => {
    for (const path of [
      'base/5/16384',
      'base/5/16384.1',
      'base/5/16384_fsm',
      'base/5/16384_vm.2',
      'base/5/16385_init',
      'base/5/t3_16384',
      'global/1260',
    ])
      assert.equal(ruleOf(path).pageBytes, PAGE_BYTES, path)
  })

  it('do not include other files with numbers as names', () => {
    for (const path of [
      'PG_VERSION',
      'base/5/pg_filenode.map',
      'base/5/pg_internal.init.77',
      'global/pg_control',
      'pg_wal/000000010000000000000001',
      'pg_twophase/00000735',
      'base/pgsql_tmp/1',
    ])
      assert.equal(ruleOf(path).pageBytes, undefined, path)
  })
})

describe('an fsync', () => {
  it('is durable for files that clients rely on, and not for pages, WAL and the control file', () => {
    for (const path of ['pg_replslot/s/state', 'postgresql.auto.conf']) assert(ruleOf(path).syncIsDurable, path)
    for (const path of ['', 'pg_replslot']) assert(POSTGRES_FILES.ruleOf(path, 'folder').syncIsDurable, path)
    for (const path of ['base/5/16384', 'global/pg_control', 'pg_wal/000000010000000000000001'])
      assert(!ruleOf(path).syncIsDurable, path)
    assert(!POSTGRES_FILES.ruleOf('base', 'folder').syncIsDurable)
  })
})

describe('growth while the volume is short of space', () => {
  it('is limited for tables and indexes of users, and large objects', () => {
    for (const path of ['base/5/16384', 'base/5/16384.1', 'base/5/t3_16384', 'base/5/2613'])
      assert(ruleOf(path).growthIsLimited, path)
  })

  it('is not limited for files that deleting needs', () => {
    for (const path of ['base/5/1259', 'base/5/16384_fsm', 'base/5/16384_vm', 'global/1262', 'pg_xact/0000'])
      assert(!ruleOf(path).growthIsLimited, path)
  })

  const IN_PRODUCTION = 6
  const IN_CRASH_RECOVERY = 4

  const withState = (state: number): DataFiles => ({
    names: () => undefined,
    file: (path) => {
      if (path !== 'global/pg_control') return undefined
      return { bytes: 8192, read: (_, into) => into.fill(state, 16, 17).length }
    },
  })

  it('is not limited during recovery, and before the database exists', async () => {
    assert.equal(await POSTGRES_FILES.mayGrow(withState(IN_PRODUCTION)), false)
    assert.equal(await POSTGRES_FILES.mayGrow(withState(IN_CRASH_RECOVERY)), true)
    assert.equal(await POSTGRES_FILES.mayGrow({ names: () => undefined, file: () => undefined }), true)
  })
})

describe('the check of a page', () => {
  const passes = (path: string, page: Uint8Array) => POSTGRES_FILES.pageCheckOf?.(path)(page, 5 * PAGE_BYTES)
  function pageWith(checksum: number): Buffer {
    const page = Buffer.alloc(PAGE_BYTES, 'Borealis')
    page.writeInt16LE(checksum, 8)
    return page
  }
  // PostgreSQL's `page_checksum(repeat('Borealis', 1024)::bytea, BLOCK)`, for the blocks 5 and 2 * 131072 + 5.
  const [first, third] = [pageWith(28296), pageWith(28300)]

  it("accepts PostgreSQL's checksum for the place of the page in its table", () => {
    assert.deepEqual([passes('base/5/16384', first), passes('base/5/16384', third)], [true, false])
    assert.deepEqual([passes('base/5/16384.2', first), passes('base/5/16384.2', third)], [false, true])
  })

  it('accepts a new page, but no half of one', () => {
    assert.equal(passes('base/5/16384', Buffer.alloc(PAGE_BYTES)), true)
    assert.equal(passes('base/5/16384', Buffer.from(first).fill(0, 0, PAGE_BYTES / 2)), false)
    assert.equal(passes('base/5/16384', Buffer.from(first).fill(0, PAGE_BYTES / 2)), false)
  })
})
