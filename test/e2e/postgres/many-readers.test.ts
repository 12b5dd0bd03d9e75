// e2e: if-time
/**
 * A failover with many readers. There must be only one failover, all readers must keep their sessions and follow the new
 * writer, and no acknowledged row may be missing. `npm run bench -- failover --readers 1,15` measures the duration. The maximum
 * number of readers takes a minute to start:
 *
 *     BOREALIS_READERS=15 npm test -- --only e2e many-readers
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { it } from 'node:test'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { connectAsSuperuser } from '../../support/engines/postgres-instance.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const READERS = Number(process.env.BOREALIS_READERS ?? 5)
/** The time limit on a busy machine. */
const STARTED_MS_MAX = 300_000
const ROWS = 100

it(`${READERS} readers follow a new writer, after one failover`, { skip: whyNoMount() ?? false }, async () => {
  await using home = await RegionHome.make(['--memory-mib', '64', '--readers', `${READERS}`, '--copies', '1'])
  await home.up()
  const whole = () =>
    until(
      'all instances are available, and all readers stream',
      async () => {
        const { instances } = await home.status()
        const isWell = ({ state, role, lagMs }: InstanceStatus) =>
          state === 'available' && (role === 'writer' || lagMs !== null)
        return instances.length === READERS + 1 && instances.every(isWell) && instances
      },
      STARTED_MS_MAX,
    )
  const before = await whole()
  const old = await home.writer()
  const client = await home.superuser()
  await client.query('CREATE TABLE ledger (id int PRIMARY KEY)')
  for (let id = 0; id < ROWS; id++) await client.query('INSERT INTO ledger VALUES ($1)', [id])
  client.on('error', () => {})

  assert(old.pid !== null)
  process.kill(old.pid, 'SIGKILL')
  const next = await until(
    'another instance accepts writes',
    async () => {
      const writer = await home.writer()
      return writer.name !== old.name && writer.state === 'available' && writer
    },
    STARTED_MS_MAX,
  )
  const writer = await home.superuser()
  await writer.query('INSERT INTO ledger VALUES ($1)', [ROWS])
  await writer.end()

  const after = await whole()
  const enginesOf = (instances: readonly InstanceStatus[]) =>
    instances
      .filter(({ name }) => name !== old.name && name !== next.name)
      .map(({ name, enginePid }) => [name, enginePid])
  assert.deepEqual(enginesOf(after), enginesOf(before), 'no reader was restarted')
  for (const { name, port } of after) {
    const session = await connectAsSuperuser(join(home.root, 'instances', name, 'run'), port)
    await until(`${name} shows every row`, async () => {
      const { rows } = await session.query('SELECT count(*)::int AS count FROM ledger')
      return rows[0].count === ROWS + 1
    })
    await session.end()
  }
  const { Events = [] } = await home.api((rds) =>
    rds.describeEvents({ SourceType: 'db-cluster', SourceIdentifier: 'demo', Duration: 60 }),
  )
  const started = Events.filter(({ Message = '' }) => /started.*failover/i.test(Message))
  assert.equal(started.length, 1, JSON.stringify(Events.map(({ Message }) => Message)))
})
