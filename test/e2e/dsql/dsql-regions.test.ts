// e2e: release, alone
/**
 * A DSQL cluster in two real regions with a witness, each with one copy of its storage. Clients write in both regions while each
 * region is cut off or lost in turn, and their history is checked:
 *
 *   node [--test-name-pattern PATTERN] test/e2e/dsql/dsql-regions.test.ts [--round-trip-ms 20]
 */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { parseArgs } from 'node:util'
import { otherPeer, PATIENCE_MS, PEERS, PeeredDsql, WITNESS } from '../../support/dsql/peered-dsql.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { type RegionName, ThreeRegions } from '../../support/global/three-regions.ts'
import { until } from '../../support/harness/waiting.ts'

const { values } = parseArgs({ options: { 'round-trip-ms': { type: 'string', default: '20' } } })
const ROUND_TRIP_MS = Number(values['round-trip-ms'])
const TIMED_STATEMENTS = 21

describe(`a DSQL cluster in two regions and a witness, with ${ROUND_TRIP_MS} ms between them`, () => {
  let regions: ThreeRegions
  let dsql: PeeredDsql
  const step = (name: string, body: (note: (line: string) => void) => Promise<void>) =>
    it(name, (test) => regions.explaining(() => body((line) => test.diagnostic(line))))

  before(async () => {
    regions = await ThreeRegions.start(['--no-demo', '--copies', '1'], ROUND_TRIP_MS)
    await regions.explaining(async () => {
      dsql = await PeeredDsql.start(regions)
      using west = await dsql.session(PEERS[1])
      await west.query('CREATE TABLE names (id int PRIMARY KEY, name text UNIQUE)')
    })
  })
  after(() => regions?.[Symbol.asyncDispose]())

  step(
    'has endpoints in both regions that see each other at once, and refuse one of two conflicting commits',
    async (note) => {
      using east = await dsql.session(PEERS[0])
      using west = await dsql.session(PEERS[1])
      for (const [id, client] of [east, west].entries()) {
        await client.query('BEGIN')
        await client.query(`INSERT INTO names VALUES (${id}, 'same')`)
      }
      await east.query('COMMIT')
      await assert.rejects(west.query('COMMIT'), { code: '40001' })
      assert.deepEqual((await west.query('SELECT id FROM names')).rows, [{ id: 0 }])
      const leading = await dsql.leader()
      for (const [index, client] of [east, west].entries()) {
        const timesMs: number[] = []
        for (let i = 1; i <= TIMED_STATEMENTS; i++) {
          const startedMs = performance.now()
          await client.query(`INSERT INTO names VALUES (${100 * (index + 1) + i})`)
          timesMs.push(performance.now() - startedMs)
        }
        const median = Math.round(timesMs.sort((a, b) => a - b)[TIMED_STATEMENTS >> 1] ?? 0)
        note(`an INSERT in the ${PEERS[index] === leading ? 'leading' : 'other'} region takes ${median} ms (median)`)
      }
      const { endpoints, dsqlClusters, instances } = await regions.home(WITNESS).status()
      assert.deepEqual([endpoints, instances, dsqlClusters], [[], [], []])
      assert.match(await succeeds(regions.home(WITNESS), 'status'), /DSQL cluster/)
    },
  )

  step('shares sequences, foreign keys, indexes and roles between the regions', async () => {
    using east = await dsql.session(PEERS[0])
    using west = await dsql.session(PEERS[1])
    await east.query('CREATE TABLE parents (id bigint GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY, name text)')
    await west.query('CREATE TABLE children (id int PRIMARY KEY, parent bigint REFERENCES parents)')
    const add = async (client: typeof east, name: string) =>
      Number((await client.query('INSERT INTO parents (name) VALUES ($1) RETURNING id', [name])).rows[0].id)
    assert.deepEqual((await Promise.all([add(east, 'a'), add(west, 'b')])).sort(), [1, 2])
    const { rows } = await west.query('CREATE UNIQUE INDEX ASYNC ON parents (name)')
    await east.query(`CALL sys.wait_for_job('${rows[0].job_id}')`)
    await assert.rejects(add(east, 'b'), { code: '23505' })
    await Promise.all([east, west].map((client) => client.query('BEGIN')))
    await Promise.all([
      east.query('DELETE FROM parents WHERE id = 1'),
      west.query('INSERT INTO children VALUES (1, 1)'),
    ])
    await west.query('COMMIT')
    await assert.rejects(east.query('COMMIT'), { code: '40001' })
    await east.query('CREATE ROLE app LOGIN')
    const account = (await dsql.clusters[PEERS[1]].status()).arn.split(':')[4]
    await east.query(`AWS IAM GRANT app TO 'arn:aws:iam::${account}:root'`)
    await (await dsql.clusters[PEERS[1]].connect(undefined, { user: 'app' })).end()
    await assert.rejects(dsql.clusters[PEERS[0]].connect(undefined, { user: 'app' }))
  })

  step('commits a transaction that occupies a slow link for longer than an election takes', async () => {
    const leading = await dsql.leader()
    const termOf = async () => (await dsql.clusters[leading].status()).multiRegion?.copy?.term
    const term = await termOf()
    using writer = await dsql.session(leading)
    using reader = await dsql.session(otherPeer(leading))
    await writer.query('CREATE TABLE large (id int PRIMARY KEY, content text)')
    regions.limit(1 << 20)
    try {
      await writer.query(`INSERT INTO large SELECT i, repeat('x', 100000) FROM generate_series(1, 33) i`)
    } finally {
      regions.limit(Number.POSITIVE_INFINITY)
    }
    assert.deepEqual((await reader.query('SELECT count(*)::int FROM large')).rows, [{ count: 33 }])
    assert.equal(await termOf(), term)
  })

  step('restores the snapshot of one region as a cluster of its own, and trims the journal', async () => {
    const [east, west] = [regions.home(PEERS[0]), regions.home(PEERS[1])]
    await succeeds(east, 'dsql', 'psql', 'shop', '-c', 'INSERT INTO names VALUES (777)')
    await succeeds(west, 'dsql', 'snapshot', 'shop', 'monday')
    await succeeds(west, 'dsql', 'restore', 'monday', 'alone')
    assert.match(await succeeds(west, 'dsql', 'psql', 'alone', '-c', 'DELETE FROM names WHERE id = 777'), /DELETE 1/)
    await succeeds(west, 'dsql', 'delete', 'alone')
    const isTrimmed = async (): Promise<boolean> => {
      const { position = 0, entries = 0 } = (await dsql.clusters[PEERS[1]].status()).multiRegion?.copy ?? {}
      return Number(entries) < Number(position)
    }
    await until('the journal is trimmed', isTrimmed, PATIENCE_MS)
  })

  for (const [role, how] of [
    ['leading', 'silent'],
    ['other', 'refusing'],
  ] as const)
    step(`goes on while the ${role} region is cut off (${how}), which answers nothing and then catches up`, (note) =>
      dsql.underLoad(async () => {
        const isolated = role === 'leading' ? await dsql.leader() : otherPeer(await dsql.leader())
        using reader = await dsql.session(isolated)
        using writer = await dsql.session(isolated)
        await writer.query('BEGIN')
        await writer.query(`INSERT INTO names VALUES (${role === 'leading' ? -1 : -2})`)
        regions.isolate(isolated, how)
        const isolatedMs = performance.now()
        const refusals = [reader.query('SELECT count(*) FROM ledger'), writer.query('COMMIT')].map((answer) =>
          assert.rejects(answer, { code: 'XX000' }),
        )
        note(`the remaining region committed again after ${await dsql.secondsUntilCommit([otherPeer(isolated)])} s`)
        await Promise.all([...refusals, dsql.load.progress(10, PATIENCE_MS, [otherPeer(isolated)])])
        assert.deepEqual(
          dsql.load.records.get(isolated)?.commits.filter(({ begin }) => begin > isolatedMs),
          [],
        )
        regions.heal()
        note(`the region that returned committed after ${await dsql.secondsUntilCommit([isolated])} s`)
        // Sessions outlast the interruption.
        await reader.query('SELECT count(*) FROM ledger')
      }),
    )

  step('goes on without the witness', () =>
    dsql.underLoad(async () => {
      regions.kill(WITNESS)
      await dsql.load.progress(10, PATIENCE_MS)
      await regions.up(WITNESS)
    }),
  )

  step('gets from the witness what only a lost leader and the witness had', (note) =>
    dsql.underLoad(async () => {
      const lost = await dsql.leader()
      const behind = otherPeer(lost)
      regions.isolate(behind, 'refusing')
      await dsql.load.progress(10, PATIENCE_MS, [lost])
      regions.kill(lost)
      regions.heal()
      note(`the region that was behind committed after ${await dsql.secondsUntilCommit([behind])} s`)
      await regions.up(lost)
    }),
  )

  step("goes on when the process of the leader's copy is killed, or its base", () =>
    dsql.underLoad(async () => {
      for (const victim of ['copy', 'base'] as const) {
        const { multiRegion, base } = await dsql.clusters[await dsql.leader()].status()
        process.kill((victim === 'copy' ? multiRegion?.copy?.pid : base?.pid) ?? assert.fail(), 'SIGKILL')
        await dsql.secondsUntilCommit(PEERS)
      }
    }),
  )

  step('keeps everything when all three regions stop and start', () =>
    dsql.underLoad(async () => {
      const all: readonly RegionName[] = [...PEERS, WITNESS]
      await Promise.all(all.map((name) => regions.home(name).down()))
      for (const name of all) await regions.up(name)
    }),
  )

  step('is deleted when both regions have asked for it, and its etcd with it', async () => {
    const [east, west] = [regions.home(PEERS[0]), regions.home(PEERS[1])]
    assert.match((await east.borealis('region', 'remove', WITNESS)).output, /DSQL cluster/)
    assert.match(await succeeds(east, 'dsql', 'delete', 'shop'), /together with its peer/)
    assert.equal((await dsql.clusters[PEERS[0]].status()).status, 'PENDING_DELETE')
    assert.match(await succeeds(west, 'dsql', 'psql', 'shop', '-Atc', 'SELECT count(*) FROM accounts'), /^12$/m)
    await succeeds(west, 'dsql', 'delete', 'shop')
    for (const home of [east, west, regions.home(WITNESS)]) {
      const isEmpty = async (): Promise<boolean> => {
        const { dsqlClusters = [], crossRegionEtcd = [] } = await home.status()
        return dsqlClusters.length + crossRegionEtcd.length === 0
      }
      await until('the cluster is deleted everywhere', isEmpty, PATIENCE_MS)
    }
  })
})
