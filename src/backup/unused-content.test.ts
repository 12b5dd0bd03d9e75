import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryStore } from '../../test/support/fakes/memory-store.ts'
import { newRecoveryKey } from './repository/recovery-key.ts'
import { Repository } from './repository/repository.ts'
import { RepositoryOwner } from './repository/repository-owner.ts'
import { encodeIndex, type SnapshotContents } from './snapshots/snapshot-contents.ts'
import { StoreError } from './stores/store-error.ts'
import { deleteUnusedContent, type Manifest } from './unused-content.ts'

const MANIFEST = 'snapshots/one/kept'

/** A store with the snapshot `kept`, which has an index and a chunk, and with an unused object. */
async function setUp() {
  const store = new MemoryStore()
  const repository = new Repository(store, 'one', newRecoveryKey())
  const claim = { knownTokens: [], hasClaimed: false, newToken: () => 'token', remember: () => {} }
  const owner = await RepositoryOwner.claim(store, 'one', claim)
  const write = (content: Uint8Array) => repository.writeContent(content, new Set())
  const id = await write(Buffer.from('used'))
  const contents = {
    groups: [{ group: 0, index: await write(encodeIndex([{ number: 0, id, blocks: 1, versions: 'v' }])) }],
  }
  await repository.writeManifest('kept', contents)
  await write(Buffer.from('unused'))
  const collect = (...expected: readonly Manifest[]) =>
    deleteUnusedContent(
      repository,
      owner,
      (manifest) => manifest as SnapshotContents,
      () => expected,
    )
  /** Calls an action before each read of the manifest. */
  const beforeRead = (action: () => Promise<void>): void => {
    const read = store.read.bind(store)
    store.read = async (key) => {
      if (key === MANIFEST) await action()
      return read(key)
    }
  }
  return { store, repository, contents, collect, beforeRead }
}

describe('unused content', () => {
  it('is not deleted while a listed manifest seems to be missing', async () => {
    const { repository, collect, beforeRead } = await setUp()
    let failures = 3
    beforeRead(async () => {
      if (failures-- > 0) throw new StoreError('NotFound', 'no such key')
    })
    await assert.rejects(collect(), /nothing is deleted while snapshots\/one\/kept cannot be read: no such key/)
    assert.equal((await repository.listContent()).size, 3)
    assert.equal(await collect(), 1)
  })

  it('does not include that of a known snapshot that the store fails to list', async () => {
    const { store, collect } = await setUp()
    const list = store.list.bind(store)
    store.list = (folder) => list(folder === 'snapshots/' ? 'nothing/' : folder)
    assert.equal(await collect({ kind: 'snapshot', id: 'kept' }), 1)
  })

  it('includes that of a snapshot that is deleted meanwhile', async () => {
    const { repository, collect, beforeRead } = await setUp()
    beforeRead(() => repository.deleteManifest('kept'))
    assert.equal(await collect(), 3)
  })

  it('does not include that of a snapshot that is copied and then deleted meanwhile', async () => {
    const { repository, contents, collect, beforeRead } = await setUp()
    beforeRead(async () => {
      await repository.writeManifest('copy', contents)
      await repository.deleteManifest('kept')
    })
    assert.equal(await collect(), 1)
  })
})
