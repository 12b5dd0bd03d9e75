/**
 * The files beside the control plane's database that every manager needs: the certificate authorities of databases, whose
 * private keys are encrypted. The root key is not among them, because etcd has what it encrypts.
 */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Home } from '../../host/home/home.ts'
import { KEY_FILE } from '../../services/certificates/authority.ts'
import { writeDurably } from '../../system/files/secret-file.ts'

export interface ManagerFiles {
  /** The content of `authority.crt`; null before there is an authority. */
  readonly certificates: string | null
  /** The contents of key files by name. */
  readonly keys: Readonly<Record<string, string>>
}

export type ManagerHome = Pick<Home, 'region' | 'control' | 'authorityCertificate'>

const keyFiles = (home: ManagerHome): string[] =>
  readdirSync(home.region)
    .filter((name) => KEY_FILE.test(name))
    .sort()

export const readManagerFiles = (home: ManagerHome): ManagerFiles => ({
  certificates: existsSync(home.authorityCertificate) ? readFileSync(home.authorityCertificate, 'utf8') : null,
  keys: Object.fromEntries(keyFiles(home).map((name) => [name, readFileSync(join(home.region, name), 'utf8')])),
})

/** Also deletes the keys of authorities that were removed while another manager was active. */
export function writeManagerFiles(home: ManagerHome, { certificates, keys }: ManagerFiles): void {
  const before = readManagerFiles(home)
  for (const [name, content] of Object.entries(keys)) {
    if (!KEY_FILE.test(name)) throw new Error(`${JSON.stringify(name)} is not the key file of a CA`)
    if (content !== before.keys[name]) writeDurably(join(home.region, name), content, 0o600)
  }
  if (certificates === null) rmSync(home.authorityCertificate, { force: true })
  else if (certificates !== before.certificates) writeDurably(home.authorityCertificate, certificates, 0o644)
  for (const name of Object.keys(before.keys)) if (!Object.hasOwn(keys, name)) rmSync(join(home.region, name))
}
