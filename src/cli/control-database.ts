/** Opens the control plane's database for a command, with its secrets. */

import type { Home } from '../host/home/home.ts'
import { ControlStore, formatOf, SCHEMA_VERSION } from '../records/clusters/control-store.ts'
import { areSecretsLocked, useSecretsKey } from '../records/sealing/secret-texts.ts'
import { ask } from '../region/control-socket.ts'
import { messageOf, UserError } from '../system/user-error.ts'

/**
 * Decrypts the key of the secrets in a home without a running region. The settings of the root key must be the same as for
 * `borealis up`.
 */
async function decryptKey(home: Home, store: ControlStore): Promise<Buffer> {
  const [{ configuredExternalKey, RegionDataKeys }, { KeyService }, { configuredRootKey }, secrets, account] =
    await Promise.all([
      import('../services/keys/data-keys.ts'),
      import('../services/keys/key-service.ts'),
      import('../services/keys/root-key.ts'),
      import('../control/database/secrets-key.ts'),
      import('../records/accounts/account.ts'),
    ])
  const { database } = store
  const scope = { region: account.recordedRegion(database), account: account.accountId(database) }
  const keys = new KeyService({ scope, store, rootKey: configuredRootKey(home.rootKey) })
  return secrets.decryptSecretsKey(database, new RegionDataKeys(keys, { external: configuredExternalKey() }))
}

/**
 * A running region knows the key, whose root key may not be available to this process.
 * @throws UserError if secrets cannot be decrypted
 */
export async function openControlDatabase(home: Home): Promise<ControlStore> {
  const store = ControlStore.open(home.control)
  try {
    // Only a starting region converts the file, as one of an earlier version may be using it.
    if (formatOf(store.database) < SCHEMA_VERSION)
      (await import('../control/database/account-column.ts')).viewWithAccountColumn(store.database)
    if (areSecretsLocked(store.database)) {
      const key = await ask(home, 'secretsKey', {}).then(
        (text) => Buffer.from(text, 'base64'),
        () => decryptKey(home, store),
      )
      useSecretsKey(store.database, key)
      key.fill(0)
      store.reload()
    }
    return store
  } catch (cause) {
    store.close()
    throw new UserError(`the passwords and keys in ${home.control} cannot be decrypted: ${messageOf(cause)}`, { cause })
  }
}
