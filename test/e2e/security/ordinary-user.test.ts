// e2e: always
/** A region without root: instances mount in their own namespaces, and all processes run as the user that started the region. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { selectVersion } from '../../../src/engine/mysql/versions/versions.ts'
import { childrenOf, signal, titleOf } from '../../../src/system/process/processes.ts'
import { installProblem } from '../../support/engines/install-problem.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { hasProgram } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { queryUrl } from '../../support/pool/proxy-urls.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { foreignUser } from '../../support/security/foreign-user.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'
import { securityProblems } from '../../support/security/security-page.ts'
import { noOtherFiles, noOtherSocket, noSuperuserLogin, POSTGRES_SANDBOX, type SqlUser } from './forbidden/sandbox.ts'

const found = await OrdinaryUser.find()
const skip = typeof found === 'string' ? found : false

const masterOf = (home: RegionHome, cluster = 'demo'): SqlUser => ({
  home,
  cluster,
  async run(...statements) {
    const client = await home.connect(cluster)
    try {
      for (const statement of statements) await client.query(statement)
      return []
    } finally {
      await client.end()
    }
  },
})

const succeeds = async (home: RegionHome, ...args: string[]) => (await home.succeeds(...args)).trim()

describe('an ordinary user', { skip }, () => {
  const user = found as OrdinaryUser
  let home: RegionHome

  before(async () => {
    home = await RegionHome.makeFor(user, ['--memory-mib', '128', '--copies', '3'])
  })
  after(async () => {
    await home?.[Symbol.asyncDispose]()
    user[Symbol.dispose]()
  })

  const ownerOf = (pid: number): number => statSync(`/proc/${pid}`).uid
  const isThere = (pid: number): boolean => readdirSync('/proc').includes(`${pid}`)

  async function available() {
    const writer = await until('the writer is available', async () => {
      const now = await home.writer()
      return now.state === 'available' && now
    })
    assert(writer.pid !== null && writer.enginePid !== null)
    return { instance: writer.pid, engine: writer.enginePid }
  }

  async function rows(): Promise<number> {
    const client = await home.connect()
    const { rowCount } = await client.query('SELECT FROM filled')
    await client.end()
    return rowCount ?? 0
  }

  it('can start a region, whose engine runs as that user without privileges', async () => {
    await home.up()
    const { instance, engine } = await available()
    assert.deepEqual([ownerOf(instance), ownerOf(engine)], [user.uid, user.uid])
    const capabilities = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync(`/proc/${engine}/status`, 'utf8'))
    assert.equal(BigInt(`0x${capabilities?.[1]}`), 0n)
  })

  it('can connect to the engine, whose files are only visible in its namespace', async () => {
    const client = await home.connect()
    await client.query('CREATE TABLE filled AS SELECT generate_series(1, 1000)')
    await client.end()
    assert.equal(await rows(), 1000)
    assert.equal(home.mounts, 0)
    assert.deepEqual(readdirSync(join(home.root, 'instances', 'demo-1', 'mount')), [])
  })

  it('gives other users no more access than docs/reference/sockets-and-files.md says', async (t) => {
    const other = foreignUser(user.uid)
    if (other === undefined) return t.skip('changing the user needs root')
    assert.deepEqual(await securityProblems(home, other), [])
  })

  it('can connect with psql', async (t) => {
    if (!(await hasProgram('psql'))) return t.skip('psql is not installed')
    const { status, output } = await home.borealis('psql', 'demo', '-Atc', 'SELECT count(*) FROM filled')
    assert.deepEqual([status, output.trim()], [0, '1000'])
  })

  it('can query an earlier state with psql', async (t) => {
    if (!(await hasProgram('psql'))) return t.skip('psql is not installed')
    assert.equal(await succeeds(home, 'psql', 'demo', '--at', 'now', '-Atc', 'SELECT count(*) FROM filled'), '1000')
  })

  it('can create and delete clusters, which SQL keeps apart, and check their volumes', async (t) => {
    await succeeds(home, 'cluster', 'create', 'second')
    for (const { name, check } of [...POSTGRES_SANDBOX, noOtherSocket])
      await t.test(`the master user cannot ${name}`, () => check(masterOf(home)))
    await succeeds(home, 'cluster', 'delete', 'second')
    await succeeds(home, 'volume', 'check', 'demo')
  })

  it('runs MySQL in a sandbox', async (t) => {
    const mysql = await installMysql(engineHome, selectVersion().name, undefined).catch((error: unknown) => {
      t.skip(installProblem(error))
    })
    if (mysql === undefined) return
    symlinkSync(mysql.folder, join(home.root, 'engines', basename(mysql.folder)))
    await succeeds(home, 'cluster', 'create', 'shop', '--engine', 'mysql')
    await noOtherFiles.check(masterOf(home, 'shop'))
    assert.equal(await queryUrl(await succeeds(home, 'cluster', 'url', 'shop'), 'SELECT @@read_only'), '0')
    await succeeds(home, 'cluster', 'delete', 'shop')
  })

  it('can replace the file server under the running engine', async () => {
    const { instance, engine } = await available()
    await home.succeeds('patch', 'demo')
    assert.equal(await rows(), 1000)
    assert.deepEqual(await available(), { instance, engine })
  })

  it('promotes a reader in place, to which a saved URL leads', async () => {
    const url = await succeeds(home, 'cluster', 'url', 'demo')
    await succeeds(home, 'instance', 'create', 'demo', 'second')
    const reader = (await home.status()).instances.find(({ name }) => name === 'second')
    await succeeds(home, 'failover', 'demo')
    assert.equal((await home.writer()).enginePid, reader?.enginePid)
    await queryUrl(url, 'CREATE TABLE after_failover ()')
    await succeeds(home, 'patch', 'demo')
    await succeeds(home, 'instance', 'delete', 'demo-1')
    assert.equal(await rows(), 1000)
  })

  it("keeps its file server if the holders of the mounts' descriptors are killed", async () => {
    const before = await available()
    const holders = childrenOf(before.instance).filter((pid) => titleOf(pid) === 'cat ')
    assert.equal(holders.length, 2)
    for (const pid of holders) signal(pid, 'SIGKILL')
    assert.match((await home.borealis('patch', 'demo')).output, /held the mount's descriptor has exited/)
    assert.deepEqual([await rows(), await available()], [1000, before])
  })

  it('loses no rows when the instance is killed, which also ends its engine', async () => {
    const { instance, engine } = await available()
    process.kill(instance, 'SIGKILL')
    await until('the engine has ended', () => !isThere(engine))
    await until('the instance has restarted', async () => (await home.writer()).pid !== instance)
    await available()
    assert.equal(await rows(), 1000)
  })

  it('loses no rows when all processes are killed at once', async () => {
    const { pid, agentPid, storageNodes } = await home.status()
    const { instance, engine } = await available()
    const zones = new Set(storageNodes.flatMap((node) => node.pid ?? []))
    // The engine may already have ended with its instance.
    const all = [pid, agentPid ?? pid, instance, engine, ...zones]
    for (const each of all) signal(each, 'SIGKILL')
    await until('all processes have ended', () => !all.some(isThere))
    await home.up()
    await available()
    assert.equal(await rows(), 1000)
  })

  it('leaves nothing behind', async () => {
    await home.down()
    await until('no process is left', () => home.processes().length === 0)
    assert.equal(home.mounts, 0)
  })

  it('gets databases in ordinary folders if namespaces are not available', async () => {
    await using plain = await RegionHome.makeFor(
      user,
      ['--memory-mib', '128', '--copies', '1'],
      user.throughWithoutNamespaces,
    )
    const output = await plain.up()
    assert.match(output, /in ordinary directories, because file systems cannot be mounted: this user cannot mount/)
    assert.match(output, /there are no copies, readers, clones, snapshots and backups/)
    const folders = readdirSync(join(plain.root, 'databases'))
    assert.equal(folders.length, 1)
    const client = await plain.connect()
    await client.query('CREATE TABLE filled AS SELECT generate_series(1, 1000)')
    const { rows: settings } = await client.query(`SELECT current_setting('full_page_writes') AS pages`)
    assert.deepEqual(settings, [{ pages: 'on' }])
    await client.end()
    await succeeds(plain, 'cluster', 'create', 'second')
    await noSuperuserLogin.check(masterOf(plain))
    await succeeds(plain, 'cluster', 'delete', 'second')
    for (const args of [
      ['instance', 'create', 'demo'],
      ['cluster', 'branch', 'demo', 'copy'],
      ['snapshot', 'create', 'demo'],
    ]) {
      const refused = await plain.borealis(...args)
      assert.equal(refused.status, 1, refused.output)
      assert.match(refused.output, /data is in ordinary directories/)
    }
    // Killed, so that the engine has to recover.
    const { pid } = await plain.writer()
    assert(pid !== null)
    process.kill(pid, 'SIGKILL')
    await until('it has restarted', async () => {
      const now = await plain.writer()
      return now.pid !== pid && now.state === 'available'
    })
    await plain.down()
    // Like a host that permits namespaces but has no /dev/fuse.
    const restarted = await plain.borealisThrough(user.through, 'up', '--detach', '--memory-mib', '128')
    assert.equal(restarted.status, 0, restarted.output)
    await noOtherFiles.check(masterOf(plain))
    const again = await plain.connect()
    assert.equal((await again.query('SELECT FROM filled')).rowCount, 1000)
    await again.end()
    await plain.succeeds('cluster', 'delete', 'demo')
    assert.deepEqual(readdirSync(join(plain.root, 'databases')), [])
  })

  it('gets a one-line message if namespaces are no longer available', async () => {
    const { status, output } = await home.borealisThrough(user.throughWithoutNamespaces, 'up')
    assert.equal(status, 1)
    assert.match(output, /^borealis: .*No space left on device.*--cap-add SYS_ADMIN.*user namespaces.*\n$/)
  })

  it('gets a one-line message if /dev/fuse may not be opened', {
    skip: process.getuid?.() !== 0 && 'we are not root',
  }, async (t) => {
    if ((statSync('/dev/fuse').mode & 0o006) === 0o006) return t.skip('all users may open /dev/fuse')
    const ordinary = ['setpriv', '--reuid', `${user.uid}`, '--regid', `${user.uid}`, '--clear-groups', '--']
    const { status, output } = await home.borealisThrough(ordinary, 'up')
    assert.equal(status, 1)
    assert.match(output, /^borealis: \/dev\/fuse may not be opened: .*\n$/)
  })
})
