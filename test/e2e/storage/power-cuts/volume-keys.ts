/** The data keys of the encrypted clusters in a home whose region does not run, for storage nodes that a test starts itself. */

import type { Home } from '../../../../src/host/home/home.ts'
import { accountId, recordedRegion } from '../../../../src/records/accounts/account.ts'
import { ControlStore } from '../../../../src/records/clusters/control-store.ts'
import { RegionDataKeys } from '../../../../src/services/keys/data-keys.ts'
import { KeyService } from '../../../../src/services/keys/key-service.ts'
import { RootKeyFile } from '../../../../src/services/keys/root-key.ts'
import { StorageKeys } from '../../../../src/services/keys/storage-keys.ts'
import { KeyBoard } from '../../../../src/storage/zone/key-board.ts'

/** @returns the memory that `startNodeThread` takes */
export async function volumeKeysOf(home: Home): Promise<SharedArrayBuffer> {
  const store = ControlStore.open(home.control)
  try {
    const scope = { region: recordedRegion(store.database), account: accountId(store.database) }
    const rootKey = new RootKeyFile(home.rootKey)
    const storageKeys = new StorageKeys(new RegionDataKeys(new KeyService({ scope, store, rootKey })))
    const keys = store
      .clusters()
      .flatMap(({ resourceId, storageKey }) => (storageKey == null ? [] : [{ resourceId, storageKey }]))
    const board = new KeyBoard()
    board.set(await Promise.all(keys.map((each) => storageKeys.decrypt(each))))
    return board.shared
  } finally {
    store.close()
  }
}
