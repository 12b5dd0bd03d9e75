/**
 * The address of a registry, as settings files have it. One of:
 *
 *     /home/region/registry.sqlite
 *     unix:///home/region/sockets/registry.a unix:///home/region/sockets/registry.b file:///home/region/registry.sqlite
 *
 * The first is the path of the SQLite file. The second lists the sockets of processes that serve the registry, and the file
 * for the case that none of them answers: zones of an earlier version, which may still run, do not serve it.
 *
 * In a region with several hosts the file points to etcd, and the sockets are not used: their time limits are shorter than
 * an election, and etcd can tell whether an unanswered change was made.
 */
import { existsSync } from 'node:fs'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { VolumeError } from '../../protocol/errors.ts'
import { etcdAccessBeside } from './real-etcd-location.ts'
import { RegistryClient } from './real-registry-client.ts'
import type { Registry } from './registry.ts'

const SOCKET = 'unix:'
const FILE = 'file:'

export function formatRegistryAddress(sockets: readonly string[], file: string): string {
  const socketUrls = sockets.map((path) => pathToFileURL(path).href.replace(FILE, SOCKET))
  return [...socketUrls, pathToFileURL(file).href].join(' ')
}

/** Loaded only when it is needed: most processes use the registry through a socket. */
async function openFile(path: string): Promise<Registry> {
  const { RegistryFile } = await import('./real-registry-file.ts')
  return RegistryFile.open(path)
}

/** Loads the code for etcd ahead of the first request. On a busy machine, that blocks the thread for seconds. */
export async function preloadEtcd(): Promise<void> {
  const { loadEtcdModules } = await import('./real-registry-file.ts')
  await loadEtcdModules()
}

/** @throws VolumeError `BadRequest` for an invalid address, and those of `SqliteRegistry.open` */
export async function openRegistry(address: string): Promise<Registry> {
  if (address.startsWith('/')) return openFile(address)
  const sockets: string[] = []
  const files: string[] = []
  for (const url of address.split(' ')) {
    if (url.startsWith(SOCKET)) sockets.push(fileURLToPath(url.replace(SOCKET, FILE)))
    else if (url.startsWith(FILE)) files.push(fileURLToPath(url))
    else throw new VolumeError('BadRequest', `${address} is not the address of a registry`)
  }
  const [socket, ...others] = sockets
  const [file] = files
  if (file === undefined) throw new VolumeError('BadRequest', `${address}: the registry's file is missing`)
  if (socket === undefined) return openFile(file)
  let opened: Promise<Registry> | undefined
  const openFallback = (): Promise<Registry> => {
    opened ??= openFile(file).catch((error: unknown) => {
      // The next request tries it again.
      opened = undefined
      throw error
    })
    return opened
  }
  return new RegistryClient([socket, ...others], openFallback, () => existsSync(etcdAccessBeside(file)))
}
