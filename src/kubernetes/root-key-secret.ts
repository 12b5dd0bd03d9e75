/**
 * The root key of a release. The first pod creates its Secret, once. The chart does not: `helm template` and GitOps tools would
 * generate another key each time, and `helm uninstall` would own it.
 */
import { randomBytes } from 'node:crypto'
import { UserError } from '../system/user-error.ts'
import { type NamespaceClient, readSecretText, secretData } from './namespace-client.ts'
import { keptLabels, objectNames, type Release } from './release.ts'

const KEY = 'root.key'
const KEY_BYTES = 32

/**
 * @param name of the Secret. Only the release's own is ever created
 * @param mayCreate whether this pod is about to found the region
 * @throws UserError, KubernetesError
 */
export async function readRootKey(client: NamespaceClient, release: Release, name: string, mayCreate: boolean) {
  const secret = await client.read('Secret', name)
  const stored = secret && readSecretText(secret, KEY)
  if (stored !== undefined) return stored
  if (secret !== undefined || !mayCreate || name !== objectNames(release).rootKey)
    throw new UserError(`the root key is missing: create the Secret ${name}, with your copy of it as ${KEY}`)
  const key = `${randomBytes(KEY_BYTES).toString('base64')}\n`
  const metadata = { labels: keptLabels(release) }
  await client.write('Secret', name, { metadata, immutable: true, data: secretData({ [KEY]: key }) })
  return key
}
