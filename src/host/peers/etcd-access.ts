/** Decides which etcd the processes of a host use: the members on the managers, or an external one that settings name. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { type EtcdAccessFile, readEtcdAccessFile } from '../../system/etcd/etcd-access-file.ts'
import { writeDurably } from '../../system/files/secret-file.ts'
import { UserError } from '../../system/user-error.ts'

/** @returns undefined unless `BOREALIS_ETCD_URLS` is set @throws UserError */
export function externalEtcdSettings(environment = process.env): EtcdAccessFile | undefined {
  const urls = (environment.BOREALIS_ETCD_URLS ?? '').split(/[\s,]+/).filter(Boolean)
  if (urls.length === 0) return undefined
  const endpoint = (text: string): string => {
    const url = URL.parse(text)
    if (url?.protocol === 'https:' && url.href === `${url.origin}/`) return url.origin
    throw new UserError('BOREALIS_ETCD_URLS must be a list of URLs such as https://10.0.0.1:2379')
  }
  const file = (name: string): string => {
    const path = environment[name] ?? ''
    if (path !== '' && existsSync(path)) return resolve(path)
    throw new UserError(`${name} must be the path of a PEM file when BOREALIS_ETCD_URLS is set`)
  }
  return {
    isExternal: true,
    endpoints: urls.map(endpoint),
    certificate: file('BOREALIS_ETCD_CERTIFICATE'),
    key: file('BOREALIS_ETCD_KEY'),
    authorityCertificate: file('BOREALIS_ETCD_AUTHORITY'),
  }
}

export const isEtcdExternal = (path: string): boolean => existsSync(path) && readEtcdAccessFile(path).isExternal

/** The first write decides between the two kinds: the other one does not have the region's data. @throws UserError */
export function writeEtcdAccess(path: string, managed: EtcdAccessFile, environment = process.env): void {
  const choose = (): EtcdAccessFile | undefined => {
    if (!existsSync(path)) return externalEtcdSettings(environment) ?? managed
    return isEtcdExternal(path) ? externalEtcdSettings(environment) : managed
  }
  const access = choose()
  if (access !== undefined) writeDurably(path, `${JSON.stringify(access, null, 2)}\n`, 0o600)
}
