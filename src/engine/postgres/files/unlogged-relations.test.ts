import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { hasUnloggedRelations } from './unlogged-relations.ts'

describe('unlogged relations', () => {
  it('are found by their init forks, in each database and tablespace', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'borealis-unlogged-'))
    try {
      for (const folder of ['base/1', 'base/5', 'pg_tblspc/16400/PG_17_202406281/5'])
        await mkdir(join(directory, folder), { recursive: true })
      await symlink('/nowhere', join(directory, 'base/pgsql_tmp'))
      for (const name of ['base/1/16384', 'base/1/16384_vm', 'base/5/16384_fsm', 'base/5/pg_filenode.map'])
        await writeFile(join(directory, name), '')
      assert.equal(await hasUnloggedRelations(directory), false)
      for (const name of ['base/5/16390_init', 'pg_tblspc/16400/PG_17_202406281/5/16391_init']) {
        await writeFile(join(directory, name), '')
        assert.equal(await hasUnloggedRelations(directory), true)
        await rm(join(directory, name))
      }
      await writeFile(join(directory, 'base/7'), 'not a folder')
      assert.equal(await hasUnloggedRelations(directory), true)
    } finally {
      await rm(directory, { recursive: true })
    }
  })
})
