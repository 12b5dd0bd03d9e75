/** The keys that only managers have. They are not in etcd, which every host can read. */
import { existsSync, readFileSync } from 'node:fs'
import { writeDurably } from '../../system/files/secret-file.ts'
import { UserError } from '../../system/user-error.ts'
import type { Home } from '../home/home.ts'
import { peerFiles } from './membership.ts'

/** The content of each file, in base64. */
export interface ManagerKeys {
  /** Signs the certificates of hosts. */
  readonly authorityKey: string
  /** null: the home has no root key, because a setting names another one. */
  readonly rootKey: string | null
}

export const readManagerKeys = (home: Home): ManagerKeys => ({
  authorityKey: readFileSync(peerFiles(home).authorityKey, 'base64'),
  rootKey: existsSync(home.rootKey) ? readFileSync(home.rootKey, 'base64') : null,
})

function keep(path: string, base64: string): void {
  const content = Buffer.from(base64, 'base64')
  if (!existsSync(path)) writeDurably(path, content, 0o600)
  else if (!content.equals(readFileSync(path))) throw new UserError(`${path} differs from that of the active manager`)
}

/** Never replaces a key. @throws UserError when the home has another one */
export function keepManagerKeys(home: Home, { authorityKey, rootKey }: ManagerKeys): void {
  keep(peerFiles(home).authorityKey, authorityKey)
  if (rootKey !== null) keep(home.rootKey, rootKey)
}
