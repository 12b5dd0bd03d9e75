/** Backups of the content of etcd in files: the registry, and the state of the control plane with its keys. */
import { readFile } from 'node:fs/promises'
import type { EtcdClient } from '../../system/etcd/etcd-client.ts'
import { writeDurably } from '../../system/files/secret-file.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { STATE_KEY } from '../../volume/registry/etcd-cells.ts'
import {
  type EtcdBackup,
  loadBackup,
  packBackup,
  readBackup,
  unpackBackup,
} from '../../volume/registry/real-etcd-backup.ts'
import type { Home } from '../home/home.ts'
import { usesExternalEtcd, withEtcd } from '../peers/open-etcd.ts'
import { foundEtcd } from './etcd-members.ts'

/** Works on any host while the region runs. Only the owner can read the file. */
export async function backUpEtcd(home: Home, file: string): Promise<void> {
  writeDurably(file, await packBackup(await withEtcd(home, readBackup)), 0o600)
}

/** @throws UserError */
export const readBackupFile = (file: string): Promise<EtcdBackup> =>
  readFile(file)
    .then(unpackBackup)
    .catch((cause: unknown) => {
      throw new UserError(`${file} cannot be read as a backup of etcd: ${messageOf(cause)}`, { cause })
    })

/** Whether etcd has keys other than those of managers that wait for their state. */
export async function hasContent(etcd: EtcdClient): Promise<boolean> {
  const { entries } = await etcd.range({ prefix: '', limit: 3 })
  return entries.some(({ key }) => key !== 'manager/holder' && key !== 'manager/heartbeat')
}

/**
 * Founds etcd anew and loads a backup. The agent must run, with this machine as the only manager and without data of
 * etcd; an external etcd must be empty. No manager may run. Repeatable until it has succeeded.
 * @returns when the backup was created
 */
export async function restoreEtcd(home: Home, file: string): Promise<Date> {
  const backup = await readBackupFile(file)
  await foundEtcd(home, { isRestore: true })
  await withEtcd(home, async (etcd) => {
    const isForeign = (await hasContent(etcd)) && (await etcd.get(STATE_KEY)) === undefined
    if (usesExternalEtcd(home) && isForeign) throw new UserError('etcd must be empty: a restore would delete its keys')
    await loadBackup(etcd, backup)
  })
  return new Date(backup.createdMs)
}
