/** A DSQL cluster in a region: its commands, endpoints and snapshots, and the ends of its processes (docs/use/dsql.md). */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { homeAt } from '../../../src/host/home/home.ts'
import { isAlive, signal } from '../../../src/system/processes.ts'
import { listVolumes } from '../../../src/volume/records/registry-cells.ts'
import { RegistryFile } from '../../../src/volume/registry/real-registry-file.ts'
import { RegionDsqlCluster } from '../../dsql-region.ts'
import { findPlainText } from '../../plain-text.ts'
import { RegionHome } from '../../region-home.ts'
import { until } from '../../waiting.ts'

describe('a DSQL cluster in a region', () => {
  let home: RegionHome
  let cluster: RegionDsqlCluster
  /** The rows whose commits were acknowledged. */
  const rows: number[] = []

  async function borealis(...args: readonly string[]): Promise<string> {
    const { status, output } = await home.borealis(...args)
    assert.equal(status, 0, `${output}\n${home.logs()}`)
    return output
  }

  const clusterIn = (output: string) => new RegionDsqlCluster(home, /DSQL cluster (\w{26})/.exec(output)?.[1] ?? '')

  /** Inserts a row through one endpoint, and reads all rows through another one. */
  async function checkWrite(writer: number | undefined, reader: number | undefined): Promise<void> {
    await cluster.query(writer, `INSERT INTO notes VALUES ($1, upper('secret') || ' note')`, [rows.length])
    rows.push(rows.length)
    assert.deepEqual(
      await cluster.query(reader, 'SELECT id FROM notes ORDER BY id'),
      rows.map((id) => ({ id })),
    )
  }

  const untilBothAnswer = () =>
    until(
      'both processors answer',
      () => Promise.all([0, 1].map((each) => cluster.query(each, 'SELECT 1'))).catch(() => undefined),
      120_000,
    )

  const kill = (pid: number | null | undefined): void => void signal(pid ?? assert.fail('it does not run'), 'SIGKILL')

  before(async () => {
    home = await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '256'])
    await home.up()
    cluster = clusterIn(await borealis('dsql', 'create', 'shop'))
    await cluster.query(undefined, 'CREATE TABLE notes (id int PRIMARY KEY, note text)')
  })

  after(() => home[Symbol.asyncDispose]())

  it('accepts writes at every endpoint, with a valid token only, and stores them encrypted', async () => {
    await checkWrite(0, 1)
    await checkWrite(1, undefined)
    const token = (await borealis('dsql', 'token', 'shop')).trim()
    await (await cluster.connect(1, { password: token })).end()
    const forged = token.replace(/(?<=Expires=)900/, '901')
    await assert.rejects(cluster.connect(1, { password: forged }), { code: /^(?:08006|28...)$/ })
    await assert.rejects(cluster.connect(0, { user: 'rdsadmin' }), { code: /^(?:08006|28...)$/ })
    const { searched, found } = findPlainText('SECRET note', home.root)
    assert.deepEqual([searched > 0, found], [true, []])
    assert.match(await borealis('status'), new RegExp(`${cluster.identifier}-2 +processor +\\w +available`))
    assert.match(await borealis('dsql', 'logs', 'shop'), /ready to accept connections/)
  })

  it('replaces a processor whose program was killed, while the sessions of the other one continue', async () => {
    const { processors } = await cluster.status()
    const session = await cluster.connect(1)
    kill(processors[0]?.programPid)
    await cluster.untilAvailable((now) => (now.processors[0]?.run ?? 0) > 1)
    await checkWrite(0, 1)
    assert.equal((await session.query('SELECT id FROM notes')).rowCount, rows.length)
    await session.end()
    const { Events = [] } = await home.api((rds) => rds.describeEvents({}))
    assert(Events.some(({ SourceIdentifier }) => SourceIdentifier === processors[0]?.name))
  })

  it('restarts the adjudicator and the database server of the base in place', async () => {
    const { base } = await cluster.status()
    kill(base?.programPid)
    kill(base?.enginePid)
    await cluster.untilAvailable(
      (now) => now.base?.programPid !== base?.programPid && now.base?.enginePid !== base?.enginePid,
    )
    await untilBothAnswer()
    await checkWrite(1, 0)
    const now = await cluster.untilAvailable(({ base, journal }) => base?.applied === journal.position)
    assert.equal(now.base?.pid, base?.pid)
  })

  it('keeps its sessions while the region is killed, and its data through a stop', async () => {
    const session = await cluster.connect(0)
    const { pid } = await home.status()
    kill(pid)
    await until('the region has ended', () => !isAlive(pid))
    await session.query(`INSERT INTO notes VALUES (${rows.length})`)
    rows.push(rows.length)
    await session.end()
    await home.up()
    await untilBothAnswer()
    await checkWrite(1, 0)
    await home.down()
    await home.up()
    await cluster.untilAvailable()
    await checkWrite(undefined, 1)
  })

  it('has all earlier commits in a snapshot, and leaves nothing else when it is deleted', async () => {
    await borealis('dsql', 'snapshot', 'shop', 'monday')
    await cluster.query(0, 'INSERT INTO notes VALUES (-1)')
    await borealis('dsql', 'delete', 'shop')
    const registry = RegistryFile.open(homeAt(home.root).registry)
    const left = [
      await listVolumes(registry),
      readdirSync(join(home.root, 'instances')),
      home.processes(cluster.identifier),
    ]
    registry.close()
    assert.deepEqual(left, [[], [], []])

    const refused = await home.borealis('snapshot', 'restore', 'monday', 'plain')
    assert.match(refused.output, /only borealis dsql restore/)
    cluster = clusterIn(await borealis('dsql', 'restore', 'monday'))
    // Processors restart once, when all data is copied.
    const read = () => cluster.query(undefined, 'SELECT id FROM notes ORDER BY id').catch(() => undefined)
    assert.deepEqual(
      await until('the restored cluster answers', read, 120_000),
      rows.map((id) => ({ id })),
    )
    const write = () =>
      cluster.query(undefined, 'UPDATE notes SET note = $1 RETURNING id', ['new']).catch(() => undefined)
    assert.equal((await until('the restored cluster commits', write, 120_000)).length, rows.length)
  })
})
