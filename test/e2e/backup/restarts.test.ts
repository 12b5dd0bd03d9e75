// e2e: if-time
/** Backups through `down` and `up`, and in a copy of the home. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const UP = ['--copies', '1', '--memory-mib', '128']

describe('the backups of a region that restarts', { skip: whyNoMount() ?? false }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-restarts-'))
  const [store, storeAfterDown] = [join(folder, 'store'), join(folder, 'after-down')]
  let home: RegionHome

  async function query(cluster: string, sql: string) {
    const client = await home.connect(cluster)
    return (await client.query(sql).finally(() => client.end())).rows
  }

  before(async () => {
    home = await RegionHome.make(UP)
    mkdirSync(store)
    home.environment.BOREALIS_BACKUP_STORE = store
  })
  after(async () => {
    await home?.[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true })
  })

  it('name the key that region restore needs', async () => {
    for (const output of [await home.up(), await succeeds(home, 'status')])
      assert(output.includes(`keep a copy of the root key, ${home.root}/region/root.key,`), output)
  })

  it('continue without the variable', async () => {
    await until(
      'there is a base backup',
      async () => (await home.status()).clusters[0]?.backup?.latest != null,
      120_000,
    )
    await query('demo', 'CREATE TABLE last AS SELECT 42 AS id')
    assert.equal(await home.down(), 'stopped\n')
    cpSync(store, storeAfterDown, { recursive: true })
    delete home.environment.BOREALIS_BACKUP_STORE
    await home.up()
    assert.equal((await home.status()).backupStore, store)
  })

  it('have the last commit before down', async () => {
    await succeeds(home, 'restore', 'demo', 'restored', '--from', storeAfterDown)
    assert.deepEqual(await query('restored', 'TABLE last'), [{ id: 42 }])
    await home.deleteCluster('restored')
  })

  it('are not taken over by a copy of the home', async () => {
    await home.down()
    await using copy = RegionHome.existing(`${home.root}-copy`, UP)
    execFileSync('cp', ['-a', home.root, copy.root])
    copy.environment.BOREALIS_BACKUP_STORE = store
    await assert.rejects(copy.up(), /this home is a copy of .* --take-over-backups/)
    delete copy.environment.BOREALIS_BACKUP_STORE
    assert.match(await copy.up(), /warning: nothing is backed up/)
    assert.equal((await copy.status()).backupStore, null)
  })

  it('are reported as incomplete while the store fails', async () => {
    renameSync(store, `${store}-unmounted`)
    assert.match(await home.up(), /warning: backups to \S+ have a problem/)
    assert.match(await home.down(), /warning: the continuous backup of demo may lack its changes after 20/)
  })

  it('are missed in the home of an earlier version', async () => {
    rmSync(join(home.root, 'region/settings.json'), { force: true })
    assert((await home.up()).includes(`warning: nothing is backed up: BOREALIS_BACKUP_STORE was ${store} `))
  })
})
