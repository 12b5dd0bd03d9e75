/** Reads what a pod knows without Kubernetes' API, so that a container with data restarts while that is down. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Home } from '../host/home/home.ts'
import { authorityHash } from '../host/peers/host-certificates.ts'
import { readCredentials, readMembership } from '../host/peers/membership.ts'
import { parseRecord, type RegionRecord } from './region-record.ts'
import type { Disk } from './start-plan.ts'

/** The chart mounts the region's record here, if there is one. */
const MOUNTED_RECORD = '/etc/borealis/region'

export function readMountedRecord(): RegionRecord | undefined {
  // The kubelet keeps its own entries there.
  const keys = readdirSync(MOUNTED_RECORD).filter((name) => !name.startsWith('.'))
  const entries = keys.map((key) => [key, readFileSync(join(MOUNTED_RECORD, key), 'utf8')])
  return keys.length === 0 ? undefined : parseRecord(Object.fromEntries(entries))
}

export function readDisk(home: Home, isBeingRestored: boolean): Disk {
  const host = readMembership(home)?.self
  if (host !== undefined)
    return { has: 'member', host, authority: authorityHash(readCredentials(home).authorityCertificate) }
  return { has: isBeingRestored ? 'restored' : existsSync(home.control) ? 'single host' : 'nothing' }
}
