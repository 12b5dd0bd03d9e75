/** PostgreSQL on a local folder, with the same binaries as Borealis. Can be a primary or a standby. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, chmodSync, chownSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { createDataDirectory } from '../../src/engine/postgres/files/data-directory.ts'
import type { PostgresBinaries } from '../../src/engine/postgres/installation/binaries.ts'
import { ensureTemplate } from '../../src/engine/postgres/installation/template.ts'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import { LargeBuffers } from '../../src/instance/supervisor/large-buffers.ts'
import { engineAccount } from '../../src/system/process/account.ts'
import { runProgram } from '../../test/support/filesystem/fuse-mounts.ts'
import { endWithUs } from '../../test/support/harness/child-processes.ts'
import type { Namespace } from '../../test/support/hosts/namespace.ts'
import { settingLine, settingsOnDisk } from './engine-settings.ts'
import type { Reach } from './load.ts'

export interface ServerPlace {
  readonly folder: string
  readonly binaries: PostgresBinaries
  readonly memoryBytes: number
  /** The address for standbys: on loopback, or in a network namespace. */
  readonly address: string
  readonly port: number
  /** The network of the server, if not that of this process. */
  readonly namespace?: Namespace | undefined
}

const START_MS_MAX = 60_000

/** The reason for a failed start, from the server's log. */
function complaint(file: string): string {
  const lines = readFileSync(file, 'utf8').trim().split('\n')
  return lines.filter((line) => /FATAL|PANIC/.test(line)).at(-1) ?? lines.at(-1) ?? ''
}

export class DiskServer {
  readonly place: ServerPlace
  #process: ChildProcess | undefined
  /** The same buffer memory as in an instance, so that only the storage differs. */
  #buffers: LargeBuffers | undefined

  constructor(place: ServerPlace) {
    this.place = place
  }

  get reach(): Reach {
    return { socketFolder: this.place.folder, port: this.place.port, user: SUPERUSER }
  }

  get pid(): number {
    const pid = this.#process?.pid
    if (pid === undefined) throw new Error(`the server in ${this.place.folder} is not running`)
    return pid
  }

  get #data(): string {
    return join(this.place.folder, 'data')
  }

  #makeFolder(): void {
    const { folder } = this.place
    const account = engineAccount()
    mkdirSync(folder, { recursive: true })
    chmodSync(folder, 0o755)
    if (account !== undefined) chownSync(folder, account.uid, account.gid)
  }

  async create(): Promise<void> {
    this.#makeFolder()
    await createDataDirectory(await ensureTemplate(this.place.binaries), this.#data, engineAccount())
    this.#configure({})
  }

  /** Copies a stopped server and configures the copy as its standby. */
  async copyOf(primary: DiskServer, from: { readonly address: string; readonly port: number }): Promise<void> {
    this.#makeFolder()
    const { status, output } = await runProgram('cp', ['-a', primary.#data, this.#data])
    if (status !== 0) throw new Error(`copying a data directory: ${output}`)
    this.#follow(from)
  }

  /** Copies a running server with pg_basebackup and configures the copy as its standby. */
  async backupOf(primary: DiskServer, program: string): Promise<void> {
    this.#makeFolder()
    const { socketFolder, port, user } = primary.reach
    const reach = ['-h', socketFolder, '-p', `${port}`, '-U', user]
    const { status, output } = await runProgram(program, [...reach, '-D', this.#data, '-c', 'fast'])
    if (status !== 0) throw new Error(`${program}: ${output}`)
    const account = engineAccount()
    if (account !== undefined) await runProgram('chown', ['-R', `${account.uid}:${account.gid}`, this.#data])
    this.#follow(primary.place)
  }

  #follow(from: { readonly address: string; readonly port: number }): void {
    writeFileSync(join(this.#data, 'standby.signal'), '')
    const name = this.place.folder.split('/').at(-1) ?? ''
    this.#configure({
      primary_conninfo: `host=${from.address} port=${from.port} user=${SUPERUSER} application_name=${name} sslmode=disable`,
    })
  }

  /** Writes the configuration file. Later lines override earlier ones. */
  #configure(more: Readonly<Record<string, string>>): void {
    const { binaries, memoryBytes, address, port, folder } = this.place
    const own = {
      listen_addresses: address,
      port: `${port}`,
      unix_socket_directories: folder,
      logging_collector: 'off',
      ...more,
    }
    const lines = settingsOnDisk(binaries.version.major, memoryBytes).map(settingLine)
    for (const [name, value] of Object.entries(own)) lines.push(settingLine({ name, value }))
    writeFileSync(join(this.#data, 'postgresql.conf'), lines.join(''))
    const hba = ['local all all trust', 'local replication all trust', 'host replication all samenet trust']
    writeFileSync(join(this.#data, 'pg_hba.conf'), `${hba.join('\n')}\n`)
    writeFileSync(join(this.#data, 'pg_ident.conf'), '')
  }

  set(name: string, value: string): void {
    appendFileSync(join(this.#data, 'postgresql.conf'), settingLine({ name, value }))
  }

  /** Resolves when it accepts connections. */
  async start(): Promise<void> {
    const { binaries, folder, namespace } = this.place
    const log = openSync(join(folder, 'log'), 'a')
    const run = () => spawn(binaries.postgres, ['-D', this.#data], { stdio: ['ignore', log, log], ...engineAccount() })
    const child = endWithUs(namespace?.inside(run) ?? run())
    this.#process = child
    const status = join(this.#data, 'postmaster.pid')
    for (const until = performance.now() + START_MS_MAX; performance.now() < until; await pause(50)) {
      if (child.exitCode !== null) throw new Error(`PostgreSQL ended: ${complaint(join(folder, 'log'))}`)
      const { status: code } = await runProgram('grep', ['-q', '^\\(ready\\|standby\\)', status])
      if (code !== 0) continue
      this.#buffers = new LargeBuffers(this.pid)
      return
    }
    throw new Error(`PostgreSQL did not start: ${complaint(join(folder, 'log'))}`)
  }

  async stop(signal: NodeJS.Signals = 'SIGINT'): Promise<void> {
    const child = this.#process
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    this.#buffers?.stop()
    const exit = once(child, 'exit')
    child.kill(signal)
    await exit
  }
}
