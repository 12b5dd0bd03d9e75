import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { clusterRecord } from '../../../test/support/fakes/cluster-records.ts'
import { createHome, homeAt } from '../../host/home/home.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { RegionSecrets } from '../../region/region-secrets.ts'
import { Authority } from '../../services/certificates/authority.ts'
import { readMasterPassword } from './master-password.ts'

const ANSWER_MS_MAX = 10_000

describe('the secrets of a region', () => {
  it('can be used again as soon as the root key is back', async () => {
    const home = homeAt(mkdtempSync(join(tmpdir(), 'borealis-secrets-')))
    createHome(home)
    const said: string[] = []
    const open = async () => {
      const store = ControlStore.open(home.control)
      const secrets = new RegionSecrets({ home, store, region: 'local-1', say: (line) => said.push(line) })
      await secrets.open(ANSWER_MS_MAX)
      const authority = new Authority(home, store.database)
      secrets.onOpen(() => authority.sealKeys())
      return { store, secrets, authority }
    }
    const first = await open()
    first.store.putCluster(clusterRecord({ masterPassword: 'Cluster-Secret' }))
    const { certificate } = first.authority
    first.store.close()
    assert.equal(await readMasterPassword(home, 'demo'), 'Cluster-Secret')

    renameSync(home.rootKey, `${home.rootKey}.away`)
    await assert.rejects(readMasterPassword(home, 'demo'), /cannot be decrypted: The root key cannot be read/)
    const { store, secrets, authority } = await open()
    assert.match(secrets.problem ?? '', /no instance can start.*The root key cannot be read/)
    assert.deepEqual(said, [`secrets: ${secrets.problem}`])
    assert.throws(() => secrets.key(), /The root key cannot be read/)
    assert.equal(authority.certificate, certificate)
    assert.throws(() => authority.issue(['localhost']), { code: 'KeyUnavailableException' })
    await secrets.check()
    assert.equal(said.length, 1, 'it is not repeated')

    renameSync(`${home.rootKey}.away`, home.rootKey)
    await secrets.check()
    assert.equal(secrets.problem, undefined)
    assert.equal(store.cluster('demo')?.masterPassword, 'Cluster-Secret')
    assert.match(authority.issue(['localhost']).key, /PRIVATE KEY/)
    store.close()
    rmSync(home.root, { recursive: true })
  })
})
