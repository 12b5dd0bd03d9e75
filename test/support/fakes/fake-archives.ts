/** The continuous backups of many clusters, with fake volumes and a backup store in memory. Each has its complete copy. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RegionArchives } from '../../../src/jobs/archives/region-archives.ts'
import { newArchiveRecord, putArchiveRecord } from '../../../src/jobs/snapshots/archive-records.ts'
import { BackupStores } from '../../../src/jobs/snapshots/backup-stores.ts'
import { describeSource, sourceOf } from '../../../src/jobs/snapshots/snapshot-source.ts'
import { type Lsn, lsn, type VolumeId, volumeId } from '../../../src/protocol/lsn.ts'
import { RecordKind } from '../../../src/protocol/record.ts'
import { ControlStore } from '../../../src/records/clusters/control-store.ts'
import type { Volumes } from '../../../src/volume/volumes.ts'
import { createControlTables } from '../api/control-tables.ts'
import { clusterRecord } from './cluster-records.ts'
import { MemoryStore } from './memory-store.ts'

const SCOPE = { region: 'local-1', account: '123456789012' }
const LOCATION = 's3://memory'

export class FakeArchives implements AsyncDisposable {
  readonly #root = mkdtempSync(join(tmpdir(), 'borealis-archives-'))
  /** The bytes of log that each volume has not handed out yet. */
  readonly #unread = new Map<VolumeId, number>()
  readonly control = ControlStore.open(':memory:')
  readonly objects = new MemoryStore()
  readonly errors: string[] = []
  readonly stores: BackupStores
  readonly archives: RegionArchives
  /** The number of calls of `onChange`. */
  changes = 0

  /** Creates the clusters `db1` to `db<count>`, on the volumes 1 to `count`. */
  constructor(count: number) {
    const { database } = this.control
    createControlTables(database)
    const home = { root: this.#root, backups: join(this.#root, 'backups') }
    const stores = new BackupStores({ home, database, region: 'one', configured: LOCATION })
    stores.open = async () => this.objects
    this.stores = stores
    for (let number = 1; number <= count; number++) this.#addCluster(number)
    this.archives = new RegionArchives({
      ...{ scope: SCOPE, store: this.control, stores },
      volumes: { log: (volume: VolumeId, position: Lsn) => this.#log(volume, position) } as unknown as Volumes,
      onChange: () => void this.changes++,
      logError: (what, error) => void this.errors.push(`${what}: ${error}`),
    })
    this.archives.start()
  }

  #addCluster(number: number): void {
    const { database } = this.control
    const volume = volumeId(number)
    const record = this.control.putCluster(
      clusterRecord({ name: `db${number}`, resourceId: `cluster-${number}`, volume }),
    )
    const cluster = describeSource({ scope: SCOPE, database }, sourceOf(record))
    const timeMs = Date.now()
    const point = { id: 'start', lsn: lsn(0), timeMs }
    putArchiveRecord(database, {
      ...newArchiveRecord({ account: record.account, volume, store: LOCATION, cluster }),
      ...{ point, base: point, earliestMs: timeMs, latestMs: timeMs, checkedMs: timeMs },
    })
  }

  #log(volume: VolumeId, position: Lsn) {
    const log = {
      position,
      read: async () => {
        const bytes = this.#unread.get(volume)
        if (bytes === undefined) return []
        this.#unread.delete(volume)
        log.position = lsn(log.position + bytes)
        return [{ kind: RecordKind.FULL, lsn: log.position, encoded: new Uint8Array(bytes) }]
      },
    }
    return log
  }

  /** Adds log without the time. It becomes a piece when `follow` is called `PIECE_LIMITS.untimedMs` after it was read. */
  write(volume: VolumeId, bytes: number): void {
    this.#unread.set(volume, (this.#unread.get(volume) ?? 0) + bytes)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.archives.stop()
    this.control.close()
    rmSync(this.#root, { recursive: true })
  }
}
