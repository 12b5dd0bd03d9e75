import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { configuredExportFolders, ExportFolders } from './export-folders.ts'

describe('the folder of a new export', () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'borealis-export-folders-')))
  after(() => rmSync(root, { recursive: true }))
  for (const folder of ['listed/..dots', 'listed/used/table', 'listed-too'])
    mkdirSync(join(root, folder), { recursive: true })
  symlinkSync(join(root, 'listed-too'), join(root, 'listed/link'))
  const folders = new ExportFolders([`${root}/listed/`])
  const to = (folder: string, name = 'first') => ({ name, sourceArn: 'arn', folder: join(root, folder) })

  it('is a listed one, or below it', async () => {
    for (const folder of ['listed', 'listed/..dots']) await folders.check(to(folder))
    for (const folder of ['', 'listed-too', 'missing'])
      await assert.rejects(folders.check(to(folder)), /--export-folder/)
  })

  it('exists, has no link in its path, and no export of the name', async () => {
    await assert.rejects(folders.check(to('listed/missing')), /does not exist/)
    await assert.rejects(folders.check(to('listed/link')), /follow no links/)
    await assert.rejects(folders.check(to('listed', 'link')), /not a link/)
    await assert.rejects(folders.check(to('listed', 'used')), /has a directory used already/)
  })

  it('can be another one for a single export that the command has announced', async () => {
    const permit = to('listed-too')
    folders.permit(permit)
    for (const other of [{ name: 'second' }, { sourceArn: 'other' }, { folder: root }])
      await assert.rejects(folders.check({ ...permit, ...other }), /--export-folder/)
    await folders.check(permit)
    await assert.rejects(folders.check(permit), /--export-folder/)
    folders.permit(permit, Date.now() - 3_600_000)
    await assert.rejects(folders.check(permit), /--export-folder/)
  })

  it('is listed by an absolute path', () => {
    assert.deepEqual(configuredExportFolders({ BOREALIS_EXPORT_FOLDERS: '/a, /b c,' }), ['/a', '/b c'])
    assert.throws(() => configuredExportFolders({ BOREALIS_EXPORT_FOLDERS: 'a' }), /absolute/)
  })
})
