// e2e: always
/** A DSQL cluster in a region: its commands, endpoints and snapshots, and the ends of its processes (docs/use/dsql.md). */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { homeAt } from '../../../src/host/home/home.ts'
import { isAlive, signal } from '../../../src/system/process/processes.ts'
import { listVolumes } from '../../../src/volume/records/registry-cells.ts'
import { RegistryFile } from '../../../src/volume/registry/real-registry-file.ts'
import { RegionDsqlCluster } from '../../support/dsql/dsql-region.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { findPlainText } from '../../support/security/plain-text.ts'
import { BaseAdministrator } from './dsql-failure.ts'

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

  it('serves clients without the privileges of root, also those with long statements', async () => {
    const { programPid, enginePid } = (await cluster.status()).processors[0] ?? assert.fail()
    const field = (task: unknown, name: string): string[] =>
      new RegExp(`^${name}:(.*)$`, 'm').exec(readFileSync(`/proc/${task}/status`, 'utf8'))?.[1]?.match(/\w+/g) ?? []
    for (const thread of readdirSync(`/proc/${programPid}/task`)) {
      const task = `${programPid}/task/${thread}`
      assert.equal(field(task, 'Uid')[0], field(enginePid, 'Uid')[0])
      for (const name of ['Uid', 'Gid', 'Groups']) assert(!field(task, name).includes('0'), name)
      if (process.getuid?.() === 0) assert.deepEqual(field(task, 'CapPrm'), ['0'.repeat(16)])
    }
    assert.deepEqual(await cluster.query(0, `SELECT length('${'x'.repeat(10_000)}')`), [{ length: 10_000 }])
  })

  it('ends the program of a processor with its supervisor, even if it hangs', async () => {
    const { pid, programPid, run } = (await cluster.status()).processors[1] ?? assert.fail()
    signal(programPid ?? assert.fail(), 'SIGSTOP')
    kill(pid)
    await until('the program has exited', () => !isAlive(programPid ?? assert.fail()))
    await cluster.untilAvailable((now) => (now.processors[1]?.run ?? 0) > run)
    await checkWrite(1, 0)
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

  describe('whose base cannot apply an entry', () => {
    const SCHEMA = [
      'CREATE TABLE items (id int PRIMARY KEY, "price in $1" text)',
      'CREATE TABLE visits (id bigint GENERATED ALWAYS AS IDENTITY (CACHE 1), at timestamptz)',
    ]
    /** The first one fails on the base. */
    const COMMITS = [
      String.raw`INSERT INTO items VALUES (1, E'it''s \\ $1;\n\\q'), (2, NULL); INSERT INTO visits (at) VALUES (now())`,
      `INSERT INTO items VALUES (3, 'independent')`,
      `UPDATE items SET "price in $1" = 'later' WHERE id > 1; DELETE FROM visits`,
      'INSERT INTO visits (at) VALUES (now())',
      'CREATE TABLE later (id bigint GENERATED ALWAYS AS IDENTITY (CACHE 65536), name text) -- a comment',
      `INSERT INTO later (name) VALUES ('Grüße')`,
      'CREATE UNIQUE /* or not */ INDEX ASYNC by_name ON later (name)',
      'CREATE ROLE app LOGIN',
      `AWS IAM GRANT app TO 'arn:aws:iam::123456789012:role/app'`,
    ]
    const contentOf = (each: RegionDsqlCluster) =>
      each.query(
        undefined,
        `SELECT t::text FROM items t UNION ALL SELECT t::text FROM visits t UNION ALL SELECT t::text FROM later t
         UNION ALL SELECT indexdef FROM pg_indexes WHERE tablename = 'later'
         UNION ALL SELECT arn FROM sys.iam_pg_role_mappings
         UNION ALL SELECT concat(sequencename, ' ', last_value) FROM pg_sequences WHERE sequencename ~ '^later' ORDER BY 1`,
      )
    const eventsOf = async ({ identifier }: RegionDsqlCluster): Promise<string> => {
      const { Events = [] } = await home.api((rds) => rds.describeEvents({}))
      return Events.flatMap((each) => (each.SourceIdentifier === identifier ? [each.Message] : [])).join('\n')
    }
    const statusIs = (status: string) =>
      until(
        status,
        async () =>
          (await cluster.api((dsql) => dsql.getCluster({ identifier: cluster.identifier }))).status === status,
        120_000,
      )
    const assertRefuses = async (): Promise<void> => {
      for (const processor of [0, 1]) {
        const attempt = () =>
          cluster.query(processor, 'INSERT INTO items VALUES (-1)').then(
            () => assert.fail('a commit was acknowledged'),
            ({ detail }) => /is FAILED/.test(detail),
          )
        await until('a commit is refused', attempt, 120_000)
      }
    }

    it('is FAILED and refuses commits on all processors, also after a restart of the adjudicator', async () => {
      const base = new BaseAdministrator(home.root, cluster)
      for (const statement of SCHEMA) await cluster.query(0, statement)
      await until('the base has the tables', () => base.query('TABLE public.visits').catch(() => undefined), 120_000)
      await base.query('ALTER TABLE public.items ADD CONSTRAINT rogue CHECK (id <> 1)')
      await base.whileSuspended(async () => {
        for (const [i, statement] of COMMITS.entries()) await cluster.query(i % 2, statement)
      })
      await statusIs('FAILED')
      await assertRefuses()
      assert.match(await borealis('status'), /refuses commits: entry \d+ of the journal cannot be applied: .*"rogue"/)
      assert.match(await borealis('dsql', 'psql', 'shop', '-Atc', 'SELECT count(*) FROM items'), /^3$/m)
      kill((await cluster.status()).base?.programPid)
      await assertRefuses()
      assert.equal((await eventsOf(cluster)).match(/refuses commits/g)?.length, 1)
      assert.match(await borealis('dsql', 'snapshot', 'shop', 'rescue', '--as-is'), /includes the commits/)
    })

    it('is ACTIVE again when the cause is gone', async () => {
      await new BaseAdministrator(home.root, cluster).query('ALTER TABLE public.items DROP CONSTRAINT rogue')
      await statusIs('ACTIVE')
      await checkWrite(0, 1)
      assert.match(await eventsOf(cluster), /accepts commits again/)
    })

    it('is rescued with all acknowledged commits, replayed or as SQL', async () => {
      const output = await borealis('dsql', 'restore', 'rescue', 'rescued')
      assert.match(output, /warning: \d+ of its commits could not be replayed/)
      const rescued = clusterIn(output)
      // Processors restart once, when all data is copied and they have no sessions.
      const retried = <T>(attempt: () => Promise<T>) =>
        until('a session', () => attempt().catch(() => undefined), 120_000)
      const ids = () => rescued.query(undefined, 'SELECT id FROM items UNION ALL SELECT id FROM visits ORDER BY 1')
      assert.deepEqual(await retried(ids), [{ id: '2' }, { id: '3' }])
      assert.match(await eventsOf(rescued), /could not replay/)

      const script = join(home.root, 'unapplied.sql')
      writeFileSync(script, await retried(() => borealis('dsql', 'unapplied', 'rescued')))
      await retried(() => rescued.query(undefined, 'ALTER TABLE items DROP CONSTRAINT IF EXISTS rogue'))
      const psql = () => home.borealis('dsql', 'psql', 'rescued', '--set', 'ON_ERROR_STOP=1', '--file', script)
      const ran = await until('psql connects', () => psql().then((each) => each.status !== 2 && each), 120_000)
      assert.equal(ran.status, 0, ran.output)
      assert.deepEqual(await retried(() => contentOf(rescued)), await contentOf(cluster))
      await borealis('dsql', 'delete', 'rescued')
    })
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
