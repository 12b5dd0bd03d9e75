/** For comparison: PostgreSQL on a local disk with streaming standbys, with the same binaries. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { EndpointClient } from '../../test/support/load/endpoint-client.ts'
import { engineProcesses, signalAll } from '../../test/support/region/instance-processes.ts'
import { DiskServer } from '../pgbench/disk-server.ts'
import type { Reach } from '../pgbench/load.ts'
import { diskPlace } from '../pgbench/sides.ts'

/** Connects as the superuser, over the server's socket. */
export function connectTo({ socketFolder, port, user }: Reach, answerMsMax?: number): Promise<EndpointClient> {
  const patience = answerMsMax === undefined ? {} : { query_timeout: answerMsMax, connectionTimeoutMillis: answerMsMax }
  return EndpointClient.connect({ host: socketFolder, port, user, database: 'postgres', ...patience })
}

export class PlainCluster {
  readonly #folder: string
  readonly #buffersBytes: number
  primary: DiskServer
  standbys: DiskServer[] = []
  #made = 0

  private constructor(folder: string, buffersBytes: number, primary: DiskServer) {
    this.#folder = folder
    this.#buffersBytes = buffersBytes
    this.primary = primary
  }

  /** Starts a primary without standbys. @param folder the engine's user must be able to enter it */
  static async create(folder: string, buffersBytes: number): Promise<PlainCluster> {
    const primary = new DiskServer(await diskPlace(join(folder, 'primary'), { buffersBytes }))
    await primary.create()
    await primary.start()
    return new PlainCluster(folder, buffersBytes, primary)
  }

  get reach(): Reach {
    return this.primary.reach
  }

  /** Stops the primary, copies its data, and starts all servers. */
  async addStandbys(count: number): Promise<void> {
    await this.primary.stop()
    const { address, port } = this.primary.place
    const made: DiskServer[] = []
    for (let i = 0; i < count; i++) {
      const folder = join(this.#folder, `standby${++this.#made}`)
      const standby = new DiskServer(await diskPlace(folder, { buffersBytes: this.#buffersBytes }))
      await standby.copyOf(this.primary, { address, port })
      made.push(standby)
    }
    await this.primary.start()
    await Promise.all(made.map((standby) => standby.start()))
    this.standbys.push(...made)
  }

  /** Kills the primary and its sessions, like the loss of its machine. */
  killPrimary(): void {
    signalAll(engineProcesses(this.primary.pid), 'SIGKILL')
  }

  /** Promotes the first standby, and removes all other servers with their files. */
  async promote(): Promise<void> {
    const [standby, ...others] = this.standbys
    if (standby === undefined) throw new Error('there is no standby')
    const client = await connectTo(standby.reach)
    await client.query('SELECT pg_promote(true, 60)')
    client.drop()
    const old = this.primary
    this.primary = standby
    this.standbys = []
    for (const each of [old, ...others]) await this.#remove(each)
  }

  async #remove(server: DiskServer): Promise<void> {
    await server.stop('SIGQUIT')
    rmSync(server.place.folder, { recursive: true, force: true })
  }

  async restartPrimary(): Promise<void> {
    // Waits until the killed server has ended, because two servers cannot use the same folder.
    await this.primary.stop('SIGKILL')
    await this.primary.start()
  }

  async stop(): Promise<void> {
    for (const each of [...this.standbys, this.primary]) await this.#remove(each)
  }
}
