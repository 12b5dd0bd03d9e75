import assert from 'node:assert/strict'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { type Home, homeAt } from './home.ts'
import { missingSettings, RememberedSettings } from './remembered-settings.ts'

const S3 = { BOREALIS_BACKUP_STORE: 's3://backups', AWS_ENDPOINT_URL_S3: 'https://minio.example' }

function start(home: Home, given: NodeJS.ProcessEnv = {}) {
  const env = { ...given }
  RememberedSettings.recall(home, env).save()
  return { env, warnings: missingSettings(home, env).join() }
}

describe('remembered settings', () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-settings-'))
  after(() => rmSync(folder, { recursive: true }))
  function startedWith(env: NodeJS.ProcessEnv): Home {
    const home = homeAt(mkdtempSync(join(folder, 'home-')))
    mkdirSync(home.region)
    start(home, env)
    return home
  }

  it('last until they are turned off', () => {
    for (const name of ['BOREALIS_BACKUP_STORE', 'BOREALIS_ACTIVITY_STREAMS', 'BOREALIS_KMS_KEY']) {
      const home = startedWith({ [name]: 'first' })
      start(home, { [name]: 'second' })
      for (const env of [{}, { [name]: '' }])
        assert.deepEqual(start(home, env), { env: { [name]: 'second' }, warnings: '' })
      for (const env of [{ [name]: 'none' }, {}]) assert.deepEqual(start(home, env), { env: {}, warnings: '' })
    }
  })

  it('lead to the same S3 service', () => {
    assert.deepEqual(start(startedWith(S3), { AWS_REGION: 'local-1' }).env, S3)
  })

  it('store no secret, and warn at each start that lacks it', () => {
    const home = startedWith({ ...S3, AWS_SECRET_ACCESS_KEY: 'secret', BOREALIS_SMTP: 'smtp://me:secret@mail.example' })
    assert.doesNotMatch(readFileSync(join(home.region, 'settings.json'), 'utf8'), /secret/)
    for (const { warnings } of [start(home), start(home)]) assert.match(warnings, /BOREALIS_SMTP was set/)
    assert.equal(start(home, { BOREALIS_SMTP: 'none' }).warnings, '')
  })

  for (const [how, before, suffix] of [
    ['after a start without backups', 'none', ''],
    ['after a start with another store', 's3://other', ''],
    ['through a symbolic link', '', '-link'],
  ])
    it(`protect the original's store from a copy ${how}`, () => {
      const store = mkdtempSync(join(folder, 'store-'))
      symlinkSync(store, `${store}-link`)
      const original = startedWith({ BOREALIS_BACKUP_STORE: store })
      const copy = homeAt(`${original.root}-copy`)
      cpSync(original.root, copy.root, { recursive: true })
      start(copy, { BOREALIS_BACKUP_STORE: before })
      const env = { BOREALIS_BACKUP_STORE: store + suffix }
      assert.equal(RememberedSettings.recall(copy, env).displacedOriginal, original.root)
      start(copy, env)
      assert.equal(RememberedSettings.recall(copy, env).displacedOriginal, undefined)
    })

  it('need a confirmation in a copy', () => {
    const original = startedWith(S3)
    const copy = homeAt(`${original.root}-copy`)
    cpSync(original.root, copy.root, { recursive: true })
    for (const { env, warnings } of [start(copy), start(copy)]) {
      assert.deepEqual(env, {})
      assert.match(warnings, /nothing is backed up/)
    }
    const displaced = (BOREALIS_BACKUP_STORE: string) =>
      RememberedSettings.recall(copy, { BOREALIS_BACKUP_STORE }).displacedOriginal
    assert.deepEqual(['s3://backups/', 's3://other', 'none'].map(displaced), [original.root, undefined, undefined])
    renameSync(original.root, `${original.root}-old`)
    assert.equal(displaced('s3://backups'), undefined)
    start(copy, S3)
    assert.deepEqual(start(copy), { env: S3, warnings: '' })
  })
})
