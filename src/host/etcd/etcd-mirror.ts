/**
 * Keeps a backup of etcd in the home of each manager, a few seconds behind. Storage cannot tell which cluster a new volume belongs
 * to, or what its key is. So a restore needs records that are later than an operator's last backup.
 */
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { type EtcdClient, EtcdError } from '../../system/etcd/etcd-client.ts'
import { writeDurably } from '../../system/files/secret-file.ts'
import { messageOf } from '../../system/user-error.ts'
import { packBackup, readBackup } from '../../volume/registry/real-etcd-backup.ts'
import type { Home } from '../home/home.ts'
import { withEtcd } from '../peers/open-etcd.ts'

/** The managers' heartbeats are left out, as they change all the time. */
const PREFIXES = ['registry/', 'control/']
const CHECK_MS = 5000
/** Large records are copied less often, so that this takes at most 2 % of the time. */
const PAUSE_FACTOR = 50
/** A copy may also have taken long because etcd elected a leader. */
const PAUSE_MS_MAX = 60_000

export const mirrorFile = ({ peers }: Pick<Home, 'peers'>): string => join(peers, 'etcd-backup.gz')

interface Seen {
  readonly revision: number
  /** The numbers of keys, which show deletions. */
  readonly counts: string
}

export class EtcdMirror {
  readonly #etcd: EtcdClient
  readonly #file: string
  /** The state of etcd just before the last copy. */
  #seen: Seen = { revision: 0, counts: '' }

  constructor(etcd: EtcdClient, file: string) {
    this.#etcd = etcd
    this.#file = file
  }

  /**
   * Replaces the file if etcd has changed. An etcd that has lost its data replaces nothing.
   * @returns whether it was replaced @throws EtcdError, VolumeError, errors of the disk
   */
  async update(): Promise<boolean> {
    const changedAfter = this.#seen.revision
    const apply = PREFIXES.map((prefix) => ({ range: { prefix, changedAfter, limit: 1, keysOnly: true } }))
    const { pages, entries, revision } = await this.#etcd.txn({ apply })
    const counts = pages.map(({ count }) => count).join()
    // Revisions begin anew after a restore.
    if (entries.length === 0 && counts === this.#seen.counts && revision >= changedAfter) return false
    if (pages.some(({ count }) => count === 0)) return false
    writeDurably(this.#file, await packBackup(await readBackup(this.#etcd)), 0o600)
    this.#seen = { revision, counts }
    return true
  }
}

/** Runs until `signal` aborts. */
export function mirrorEtcd(home: Home, signal: AbortSignal, say: (line: string) => void): Promise<void> {
  return withEtcd(home, async (etcd) => {
    const mirror = new EtcdMirror(etcd, mirrorFile(home))
    let problem: string | undefined
    while (!signal.aborted) {
      const startMs = performance.now()
      let pauseMs = CHECK_MS
      try {
        if (await mirror.update()) pauseMs = Math.max(CHECK_MS, PAUSE_FACTOR * (performance.now() - startMs))
        problem = undefined
      } catch (error) {
        // The election reports an etcd that does not answer.
        const message = error instanceof EtcdError ? problem : messageOf(error)
        if (message !== problem) say(`${mirrorFile(home)} is out of date: ${message}`)
        problem = message
      }
      await pause(Math.min(pauseMs, PAUSE_MS_MAX), undefined, { signal, ref: false }).catch(() => {})
    }
  })
}
