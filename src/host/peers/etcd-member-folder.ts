/** The folder of a machine's member of etcd. It is also the member's working directory. */
import { closeSync, existsSync, openSync, readdirSync, readSync, realpathSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { endAll, identify, type ProcessIdentity } from '../../system/process/process-identity.ts'
import { processesIn, titleOf } from '../../system/process/processes.ts'
import type { Home } from '../home/home.ts'

/** A leader hands over first. A kill loses nothing. */
export const MEMBER_STOP_MS_MAX = 3000

/** A home stands for its member of the region's own etcd. */
type MemberPlace = Pick<Home, 'peers'> | { readonly folder: string }

export function memberFiles(place: MemberPlace) {
  const folder = 'peers' in place ? join(place.peers, 'etcd') : place.folder
  return {
    folder,
    data: join(folder, 'data'),
    /** Exists while the member is allowed to found a cluster, and contains the token of that cluster. */
    founding: join(folder, 'founding'),
    /** The id with which the member has joined a cluster. */
    id: join(folder, 'id'),
    /** The release of etcd that has last run on the data. Missing if an earlier version of Borealis has started it. */
    version: join(folder, 'version'),
  }
}

const logFolder = (place: MemberPlace): string => join(memberFiles(place).data, 'member', 'wal')

/** The types of the records with which etcd creates its log: a checksum, the member's ids, and an empty snapshot. */
const HEADER_RECORDS = [4, 1, 5]
const LENGTH_BYTES = 8

/** Whether the write-ahead log has only its header, so that the member has neither voted nor acknowledged anything. */
function hasBlankLog(place: MemberPlace): boolean {
  const start = Buffer.alloc(4096)
  try {
    const segments = readdirSync(logFolder(place)).filter((name) => !name.endsWith('.tmp'))
    if (segments.length !== 1 || !/^0+-0+\./.test(segments[0]!)) return false
    using opened = new DisposableStack()
    readSync(opened.adopt(openSync(join(logFolder(place), segments[0]!), 'r'), closeSync), start)
  } catch {
    return false
  }
  let at = 0
  // A record follows its length, has its type in the second byte, and is padded.
  for (const type of HEADER_RECORDS) {
    if (start[at + LENGTH_BYTES + 1] !== type) return false
    at += LENGTH_BYTES * (1 + Math.ceil(start.readUInt32LE(at) / LENGTH_BYTES))
  }
  return at < start.length && start.subarray(at).every((byte) => byte === 0)
}

/** etcd decides by its write-ahead log whether it starts for the first time. */
export const hasMemberData = (place: MemberPlace): boolean => existsSync(logFolder(place)) && !hasBlankLog(place)

/**
 * Undoes a first start that was interrupted before etcd had logged the cluster's members. It would restart without any, and never
 * elect a leader. Call it only for a member that may start without data.
 */
export function setBlankDataAside(place: MemberPlace): void {
  if (!hasBlankLog(place)) return
  const { data } = memberFiles(place)
  // A damaged log could look the same, so the first and the latest are kept. A crash loop must not fill the disk.
  const aside = existsSync(`${data}.blank`) ? `${data}.blank-latest` : `${data}.blank`
  rmSync(aside, { recursive: true, force: true })
  renameSync(data, aside)
}

/** Finds the running member, also one that is not in the process list. */
export function findMemberProcess(place: MemberPlace): ProcessIdentity | undefined {
  const { folder } = memberFiles(place)
  if (!existsSync(folder)) return undefined
  const pid = processesIn(realpathSync(folder)).find((each) => titleOf(each).includes(' --initial-cluster-state='))
  return pid === undefined ? undefined : identify(pid)
}

/** @returns how many processes there were: 0 or 1 */
export async function endMemberProcess(place: MemberPlace): Promise<number> {
  const running = findMemberProcess(place)
  return running === undefined ? 0 : endAll([running], MEMBER_STOP_MS_MAX)
}
