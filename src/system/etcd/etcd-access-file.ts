/** The file that tells every process of a host where etcd is, and which credentials to use. */
import { readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { knownAddressesFile, knownLookup } from '../network/known-addresses.ts'
import { fields, flag, list, parseJson, text } from '../text/json-fields.ts'
import type { EtcdAccess } from './etcd-connection.ts'

/** The last three are paths of PEM files, relative to the folder of the file. */
export interface EtcdAccessFile {
  /** Whether the user runs this etcd. */
  readonly isExternal: boolean
  readonly endpoints: readonly string[]
  readonly certificate: string
  readonly key: string
  readonly authorityCertificate: string
}

/** @throws SystemError `InvalidField` */
export function readEtcdAccessFile(path: string): EtcdAccessFile {
  const known = ['isExternal', 'endpoints', 'certificate', 'key', 'authorityCertificate'] as const
  const raw = fields(parseJson(readFileSync(path, 'utf8'), path), path, known)
  const file = (name: (typeof known)[number]): string => resolve(dirname(path), text(raw[name], `${path}: ${name}`))
  return {
    isExternal: flag(raw.isExternal, `${path}: isExternal`),
    endpoints: list(raw.endpoints, `${path}: endpoints`, (each, where) => text(each, where)),
    certificate: file('certificate'),
    key: file('key'),
    authorityCertificate: file('authorityCertificate'),
  }
}

/** @param settings is called again whenever they are needed */
export const etcdAccessOf = (settings: () => EtcdAccessFile): EtcdAccess => ({
  endpoints: () => settings().endpoints,
  credentials: () => {
    const files = settings()
    return {
      certificate: readFileSync(files.certificate, 'utf8'),
      key: readFileSync(files.key, 'utf8'),
      authorityCertificate: readFileSync(files.authorityCertificate, 'utf8'),
    }
  },
})

/** Follows changes of the file, and of the known addresses beside it. */
export const etcdAccessFrom = (path: string): EtcdAccess => ({
  ...etcdAccessOf(() => readEtcdAccessFile(path)),
  lookup: knownLookup(knownAddressesFile(dirname(path))),
})
