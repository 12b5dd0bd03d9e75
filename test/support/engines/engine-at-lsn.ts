/** Runs PostgreSQL on a volume at an earlier LSN. Its changes are in a local overlay and are lost with it. */
import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type pg from 'pg'
import { POSTGRES_FILES } from '../../../src/engine/postgres/files/file-rules.ts'
import { runProgram } from '../../../src/engine/process/program.ts'
import { type FuseMount, mountFiles } from '../../../src/fuse/fuse-mount.ts'
import { unmountHere } from '../../../src/fuse/real-mount.ts'
import { EngineFiles } from '../../../src/instance/file-server/engine-files.ts'
import { engineOwners } from '../../../src/instance/files/engine-owners.ts'
import { attachHistory } from '../../../src/instance/files/history-files.ts'
import type { Lsn, VolumeId } from '../../../src/protocol/lsn.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import type { VolumeView } from '../../../src/volume/reading/volume-view.ts'
import type { Fleet } from '../../../src/volume/tcp-fleet.ts'
import { whenWeEnd } from '../harness/child-processes.ts'
import { installed, PostgresInstance } from './postgres-instance.ts'

const OVERLAY_BYTES_MAX = 1 << 30
const CHECK_MS_MAX = 120_000

export class PastEngine implements AsyncDisposable {
  readonly #instance: PostgresInstance
  readonly #view: VolumeView
  readonly #mount: FuseMount
  readonly #disk: RealDisk
  readonly #forget: () => void
  /** The time until PostgreSQL had recovered and accepted connections. */
  readonly recoveryMs: number

  private constructor(
    instance: PostgresInstance,
    parts: { view: VolumeView; mount: FuseMount; disk: RealDisk; forget: () => void; recoveryMs: number },
  ) {
    this.#instance = instance
    this.#view = parts.view
    this.#mount = parts.mount
    this.#disk = parts.disk
    this.#forget = parts.forget
    this.recoveryMs = parts.recoveryMs
  }

  static async start({ volumes }: Fleet, volume: VolumeId, at: Lsn, engineVersion?: string): Promise<PastEngine> {
    const instance = await PostgresInstance.empty('past', await installed(engineVersion), 'mount/data')
    const view = await volumes.view(volume, at)
    const disk = RealDisk.open(join(instance.folder, 'scratch'))
    const files = new EngineFiles(
      await attachHistory(view, { file: disk.create('blocks'), bytesMax: OVERLAY_BYTES_MAX }),
      POSTGRES_FILES,
    )
    const place = join(instance.folder, 'mount')
    await mkdir(place)
    const mount = await mountFiles(place, files, { owners: engineOwners(instance.place.account) })
    const forget = whenWeEnd(() => unmountHere(place))
    const startedMs = performance.now()
    try {
      await instance.engine.start(instance.configuration)
    } catch (error) {
      await mount.unmount()
      throw error
    }
    return new PastEngine(instance, { view, mount, disk, forget, recoveryMs: performance.now() - startedMs })
  }

  superuser(): Promise<pg.Client> {
    return this.#instance.superuser()
  }

  /** Stops PostgreSQL and runs `pg_checksums`, which only Debian's builds have. @returns the problems */
  async checkAllPages(): Promise<string[]> {
    const { binaries, dataDirectory, account } = this.#instance.place
    const program = join(dirname(binaries.postgres), 'pg_checksums')
    if (!existsSync(program)) return []
    await this.#instance.engine.stop('fast', CHECK_MS_MAX)
    const { status, errors } = await runProgram(program, ['--check', dataDirectory], {
      account,
      deadlineMs: CHECK_MS_MAX,
    })
    return status === 0 ? [] : [errors]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#instance.engine.kill()
    await this.#mount.unmount()
    this.#forget()
    this.#disk.close()
    await this.#view.close()
    await rm(this.#instance.folder, { recursive: true, force: true })
  }
}
