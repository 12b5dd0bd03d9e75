import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { RegionHome } from '../region/region-home.ts'
import { ProxySubject } from './proxy-subject.ts'

export const succeeds = async (home: RegionHome, ...args: readonly string[]) => (await home.succeeds(...args)).trim()

/** Connects as the master user. @param address default: the cluster's endpoint */
export async function connectTo(
  home: RegionHome,
  cluster: string,
  address?: { readonly host: string; readonly port: number },
): Promise<ProxySubject> {
  const { host, port } = address ?? (await home.writer(cluster))
  const ssl = { ca: readFileSync(join(home.root, 'authority.crt'), 'utf8') }
  return ProxySubject.connect({ host, port, ssl, user: 'admin', password: await home.passwordOf(cluster) })
}
