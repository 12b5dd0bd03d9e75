/** A plain server with Borealis's initial database. By default it listens only on its socket, and trusts every role. */
import { execFile } from 'node:child_process'
import { chmod, chown, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { PostgresAddress } from '../../../src/dsql/interface/server-options.ts'
import { BackendConnection } from '../../../src/dsql/processor/backend-connection.ts'
import { ensureTemplate } from '../../../src/engine/postgres/installation/template.ts'
import { SUPERUSER } from '../../../src/engine/postgres/sql/role-names.ts'
import { engineAccount } from '../../../src/system/process/account.ts'
import { installed } from './postgres-instance.ts'
import { PostgresProcess } from './postgres-process.ts'

type Settings = Readonly<Record<string, string>>

const PORT = 5432
const VERSION = process.env.BOREALIS_PLAIN_VERSION ?? '16'
const SMALL: Settings = { shared_buffers: '32MB', max_connections: '100', dynamic_shared_memory_type: 'mmap' }

const run = promisify(execFile)

export class PlainPostgres extends PostgresProcess {
  readonly address: PostgresAddress
  readonly #settings: Settings

  private constructor(folder: string, settings: Settings) {
    super(folder)
    this.address = { socketPath: join(folder, `.s.PGSQL.${PORT}`), superuser: SUPERUSER, database: 'postgres' }
    this.#settings = settings
  }

  /** Starts a server with a new database, or with a copy of the files of a server that does not write meanwhile. */
  static async start(settings: Settings, source?: PlainPostgres): Promise<PlainPostgres> {
    const server = await PlainPostgres.create(settings, source)
    await server.start()
    return server
  }

  static async create(settings: Settings, source?: PlainPostgres): Promise<PlainPostgres> {
    const account = engineAccount()
    const server = new PlainPostgres(await mkdtemp(join(tmpdir(), 'borealis-plain-')), settings)
    const { folder } = server
    const data = join(folder, 'data')
    await chmod(folder, 0o755)
    await run('cp', [
      '-a',
      source === undefined ? await ensureTemplate(await installed(VERSION)) : join(source.folder, 'data'),
      data,
    ])
    await rm(join(data, 'postmaster.pid'), { force: true })
    await writeFile(join(data, 'pg_hba.conf'), 'local all all trust\n')
    await writeFile(join(data, 'pg_ident.conf'), '')
    await chmod(data, 0o700)
    if (account !== undefined) {
      await chown(folder, account.uid, account.gid)
      await run('chown', ['-R', `${account.uid}:${account.gid}`, data])
    }
    return server
  }

  async start(): Promise<void> {
    const settings = { ...SMALL, listen_addresses: '', ...this.#settings, port: PORT }
    const { postgres } = await installed(VERSION)
    await this.spawn(postgres, engineAccount(), settings, async () => (await this.connect()).close())
  }

  /** Connects as the superuser, unless the settings name a `user`. */
  connect(settings: Settings = {}): Promise<BackendConnection> {
    return BackendConnection.open(this.address, settings, () => {})
  }
}
