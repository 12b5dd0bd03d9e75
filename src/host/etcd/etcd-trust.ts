/**
 * The trust anchor of a member of etcd: the CA of hosts, with a name constraint that excludes the removed hosts. This revokes every
 * certificate with such a name, on the client port and the peer port. A CRL would not: etcd matches only serial numbers, and each
 * manager renews certificates without recording them.
 *
 * etcd loads the anchor at its start, and checks a connection only in its handshake. So a revocation needs a restart.
 */
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { excludeNames } from '../../system/crypto/certificates.ts'
import { writeDurably } from '../../system/files/secret-file.ts'
import type { Home } from '../home/home.ts'
import { memberFiles } from '../peers/etcd-member-folder.ts'
import { peerFiles, readRemovedHosts } from '../peers/membership.ts'

/** The path depends on the names, so the command line of a member shows which hosts it refuses. */
function anchorPath(home: Pick<Home, 'peers'>, removed: readonly string[]): string {
  if (removed.length === 0) return peerFiles(home).authorityCertificate
  const hash = createHash('sha256').update(removed.join()).digest('hex').slice(0, 16)
  return join(memberFiles(home).folder, `authority-${hash}.crt`)
}

/** Writes the current anchor unless it exists. @returns its path */
export function ensureTrustAnchor(home: Pick<Home, 'peers'>): string {
  const removed = readRemovedHosts(home)
  const path = anchorPath(home, removed)
  if (existsSync(path)) return path
  const files = peerFiles(home)
  const certificate = readFileSync(files.authorityCertificate, 'utf8')
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  writeDurably(path, excludeNames({ certificate, key: readFileSync(files.authorityKey, 'utf8') }, removed), 0o600)
  return path
}

/** Returns whether the command line of a member names the current anchor. */
export const hasCurrentTrust = (home: Pick<Home, 'peers'>, commandLine: string): boolean =>
  commandLine.includes(` --trusted-ca-file=${anchorPath(home, readRemovedHosts(home))} `)
