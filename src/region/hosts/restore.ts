/**
 * Founds the etcd of a region anew, from a backup or from what this host has of it. The restore is decided when its
 * membership is written to `peers/restore`. Every later start of the host continues it until it is complete.
 */
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { hasContent, readBackupFile, restoreEtcd } from '../../host/etcd/etcd-backup.ts'
import { alarmsOf, etcdHealth } from '../../host/etcd/etcd-health.ts'
import { foundEtcd } from '../../host/etcd/etcd-members.ts'
import { mirrorFile } from '../../host/etcd/etcd-mirror.ts'
import { readMemberData } from '../../host/etcd/etcd-salvage.ts'
import { alarmWarnings } from '../../host/etcd/etcd-warnings.ts'
import type { Home } from '../../host/home/home.ts'
import { hasMemberData, memberFiles } from '../../host/peers/etcd-member-folder.ts'
import { type Membership, ownMachine, peerFiles, readMembership, writeMembership } from '../../host/peers/membership.ts'
import { usesExternalEtcd, withEtcd } from '../../host/peers/open-etcd.ts'
import { writeDurably } from '../../system/files/secret-file.ts'
import { UserError } from '../../system/user-error.ts'
import { parseState, STATE_KEY } from '../../volume/registry/etcd-cells.ts'
import { type EtcdBackup, packBackup } from '../../volume/registry/real-etcd-backup.ts'

function restoreFiles({ peers }: Home) {
  const folder = join(peers, 'restore')
  /** `loading` exists from when the former member is gone until etcd has the backup. */
  return { folder, backup: join(folder, 'backup'), loading: join(folder, 'loading'), decided: { peers: folder } }
}

async function hasRegistry(home: Home): Promise<boolean> {
  const state = await withEtcd(home, (etcd) => etcd.get(STATE_KEY))
  return state !== undefined && parseState(state).phase === 'open'
}

/** @throws UserError */
async function checkEtcdIsLost(home: Home): Promise<void> {
  const members = await etcdHealth(home)
  if (alarmsOf(members).length > 0 && members.some(({ status }) => status?.leader !== undefined))
    throw new UserError(`nothing was restored, because ${(await alarmWarnings(home, members)).join('; ')}`)
  if (usesExternalEtcd(home)) {
    if (!(await withEtcd(home, hasContent))) return
    throw new UserError('the external etcd must be empty: a restore would delete its keys')
  }
  const answering = members.filter(({ state }) => state !== 'unreachable')
  if (answering.length === 0) return
  const names = answering.map(({ machine }) => machine).join(' and ')
  throw new UserError(
    answering.some(({ state }) => state !== 'no-leader')
      ? `etcd works on ${names}, so nothing has to be restored: start this host with borealis up`
      : `etcd responds on ${names}: start the other managers, or restore there, without a file`,
  )
}

export const isRestoreDecided = (home: Home): boolean =>
  readMembership(restoreFiles(home).decided) !== undefined || existsSync(restoreFiles(home).loading)

/**
 * Reads the records of an etcd that no longer works.
 * @param file undefined: the data of this host's member, or else the backup that its manager has kept @throws UserError
 */
export async function readLostEtcd(
  home: Home,
  membership: Membership,
  file: string | undefined,
): Promise<{ readonly backup: EtcdBackup; readonly notes: readonly string[] }> {
  const machine = ownMachine(membership)
  if (machine === undefined || !existsSync(peerFiles(home).authorityKey))
    throw new UserError(`${membership.self} has never been a manager, so it lacks the region's keys: use one that was`)
  const kept = existsSync(mirrorFile(home)) ? mirrorFile(home) : undefined
  const source = file ?? (hasMemberData(home) ? undefined : kept)
  if (source === undefined && !hasMemberData(home))
    throw new UserError(`${membership.self} has no data of etcd: name a file from borealis host backup`)
  const given = source === undefined ? undefined : await readBackupFile(source)
  await checkEtcdIsLost(home)
  const backup = given ?? (await readMemberData(home, machine))
  return { backup, notes: given ? [`restoring the records of ${new Date(given.createdMs).toISOString()}`] : [] }
}

export async function recordDecision(
  home: Home,
  plan: { readonly backup: EtcdBackup; readonly membership: Membership },
): Promise<void> {
  const files = restoreFiles(home)
  mkdirSync(files.folder, { recursive: true, mode: 0o700 })
  writeDurably(files.backup, await packBackup(plan.backup), 0o600)
  writeMembership(files.decided, plan.membership)
}

/**
 * The caller holds the lock of the home, and no process of the host runs.
 * @param file see `readLostEtcd` @returns messages for the operator @throws UserError, and has changed nothing then
 */
export async function decideRestore(
  home: Home,
  membership: Membership,
  file: string | undefined,
  isForced: boolean,
): Promise<readonly string[]> {
  const { backup, notes } = await readLostEtcd(home, membership, file)
  const plan = await (await import('./restore-plan.ts')).planRestore(home, membership, backup, isForced)
  await recordDecision(home, plan)
  return [...notes, ...plan.notes]
}

/** Moves the former member aside. Call it with the lock of the home, before the agent starts. */
export function prepareRestore(home: Home, say: (line: string) => void): void {
  const files = restoreFiles(home)
  const membership = readMembership(files.decided)
  if (membership === undefined) return
  const { folder } = memberFiles(home)
  if (existsSync(folder)) {
    const aside = `${folder}.before-${Date.now()}`
    renameSync(folder, aside)
    say(`the former data of etcd is kept in ${aside}`)
  }
  writeMembership(home, membership)
  renameSync(peerFiles(files.decided).membership, files.loading)
  // Makes the rename durable, before there is a new member that would be moved aside.
  writeDurably(files.loading, '', 0o600)
}

/** Does nothing unless a restore is under way. The agent must run. @throws UserError */
export async function completeRestore(home: Home): Promise<void> {
  const files = restoreFiles(home)
  if (!existsSync(files.loading)) return
  await foundEtcd(home, { isRestore: true })
  if (!(await hasRegistry(home))) await restoreEtcd(home, files.backup)
  rmSync(files.loading)
  rmSync(files.folder, { recursive: true })
}
