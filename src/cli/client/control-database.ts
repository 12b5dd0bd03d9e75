/** Reads the control plane's database for a command: from the file, or with several hosts from the active manager. */

import { existsSync } from 'node:fs'
import type { Home } from '../../host/home/home.ts'
import { readMembership } from '../../host/peers/membership.ts'
import { ControlStore, formatOf, SCHEMA_VERSION } from '../../records/clusters/control-store.ts'
import { areSecretsLocked, useSecretsKey } from '../../records/sealing/secret-texts.ts'
import { ask, NotRunning } from '../../region/commands/control-socket.ts'
import {
  needsSecrets,
  queryRecords,
  type RecordAnswer,
  type RecordQuery,
} from '../../region/commands/record-queries.ts'
import { messageOf, UserError } from '../../system/user-error.ts'

/**
 * Decrypts the key of the secrets in a home without a running region. The settings of the root key must be the same as for
 * `borealis up`.
 */
async function decryptKey(home: Home, store: ControlStore): Promise<Buffer> {
  const [{ configuredExternalKey, RegionDataKeys }, { KeyService }, { configuredRootKey }, secrets, account] =
    await Promise.all([
      import('../../services/keys/data-keys.ts'),
      import('../../services/keys/key-service.ts'),
      import('../../services/keys/root-key.ts'),
      import('../../control/database/secrets-key.ts'),
      import('../../records/accounts/account.ts'),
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
async function openControlDatabase(home: Home): Promise<ControlStore> {
  const store = ControlStore.open(home.control)
  try {
    // Only a starting region converts the file, as one of an earlier version may be using it.
    if (formatOf(store.database) < SCHEMA_VERSION)
      (await import('../../control/database/account-column.ts')).viewWithAccountColumn(store.database)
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

async function askManager<Q extends RecordQuery>(home: Home, query: Q, name: string | null): Promise<RecordAnswer<Q>> {
  try {
    return (await ask(home, 'queryRecords', { query, name })) as RecordAnswer<Q>
  } catch (cause) {
    if (!(cause instanceof NotRunning)) throw cause
    throw new NotRunning(
      `only the active manager has the records of a region with several hosts, and ${cause.message}`,
      { cause },
    )
  }
}

/** @returns undefined when the home has no region yet @throws UserError */
export async function readRecords<Q extends RecordQuery>(
  home: Home,
  query: Q,
  name: string | null = null,
): Promise<RecordAnswer<Q> | undefined> {
  if (readMembership(home) !== undefined) return askManager(home, query, name)
  if (!existsSync(home.control)) return undefined
  const store = needsSecrets(query) ? await openControlDatabase(home) : ControlStore.open(home.control)
  try {
    return await queryRecords(store, query, name)
  } finally {
    store.close()
  }
}
