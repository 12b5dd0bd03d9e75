// e2e: if-time
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, it } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { type Destination, PausingCluster } from '../../support/region/pausing-cluster.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'
import { checkDataApiResumes } from './data-api-pause.ts'

/** Connects as a load balancer does: it sends nothing, and waits for a greeting if the engine has one. */
async function checkHealth({ engine }: PausingCluster, to: Destination): Promise<void> {
  const socket = connect(to)
  await once(socket, engine === 'mysql' ? 'data' : 'connect')
  await pause(700)
  socket.destroy()
}

async function endpoint({ home, name }: PausingCluster, wanted: string): Promise<Destination> {
  const found = (await home.status()).endpoints.find(({ cluster, type }) => cluster === name && type === wanted)
  assert(found?.address != null)
  return { host: found.address, port: found.port }
}

function itPausesAndResumes(clusterOf: () => PausingCluster): void {
  it('stays awake for an open session, which `status` names', async () => {
    const cluster = clusterOf()
    const session = await cluster.connect()
    const named = new RegExp(`a session of "${cluster.user}" from 127\\.0\\.0\\.1`)
    await assert.rejects(cluster.tryToPause(), named)
    assert.match((await cluster.home.borealis('status')).output, named)
    await session.rows('INSERT INTO app.entries VALUES (1)')
    await session.close()
  })

  it('stays awake for a transaction of the Data API, and resumes for its calls', () => checkDataApiResumes(clusterOf()))

  it('has no process while it is paused, and checks of load balancers do not resume it', async () => {
    const cluster = clusterOf()
    const { home, name } = cluster
    await cluster.pause()
    await Promise.all([cluster.writer, await endpoint(cluster, 'reader')].map((to) => checkHealth(cluster, to)))
    assert.equal((await cluster.status()).status, 'paused')
    assert.deepEqual(home.processes(`/instances/${name}-`), [])
    const { DBInstances = [] } = await home.api((rds) => rds.describeDBInstances({ DBInstanceIdentifier: `${name}-1` }))
    assert.equal(DBInstances[0]?.DBInstanceStatus, 'available')
  })
}

describe('a PostgreSQL cluster with a minimum of 0 ACU', () => {
  let cluster: PausingCluster
  withSharedRegion(async (home) => {
    cluster = await PausingCluster.create(home, 'sleepy', 'postgres', 1)
  })

  itPausesAndResumes(() => cluster)

  it('resumes for a client of the reader endpoint, which gets the reader', async () => {
    const to = await endpoint(cluster, 'reader')
    const rows = await cluster.run('SELECT pg_is_in_recovery() AS reader, count(*)::int FROM app.entries', { to })
    assert.deepEqual(rows, [{ reader: true, count: 1 }])
  })

  it('stays awake for a replication slot', async () => {
    const superuser = await cluster.home.superuser(cluster.name)
    await superuser.query("SELECT pg_create_physical_replication_slot('outside')")
    await assert.rejects(cluster.tryToPause(), /the replication slot "outside"/)
    await superuser.query("SELECT pg_drop_replication_slot('outside')")
    await superuser.end()
  })

  it('has a password that was set during the pause before the first client logs in', async () => {
    await cluster.pause()
    cluster.password = 'another-password'
    const change = { DBClusterIdentifier: cluster.name, MasterUserPassword: cluster.password }
    await cluster.home.api((rds) => rds.modifyDBCluster(change))
    assert.deepEqual(await cluster.ids(), [1])
  })

  it('resumes after the gateway was killed', async () => {
    await cluster.pause()
    const [gateway] = cluster.home.processes('gateway-main.')
    process.kill(gateway!, 'SIGKILL')
    assert.deepEqual(await until('a client connects', () => cluster.ids().catch(() => undefined), 90_000), [1])
  })

  it('loses no connection and no row when clients connect while it stops', async () => {
    for (const [i, delayMs] of [2, 60].entries()) {
      await until('it runs', async () => (await cluster.ids()) && (await cluster.status()).pause?.state === 'running')
      await cluster.insertWhilePausing(2 + i, delayMs)
    }
    assert.deepEqual(await cluster.ids(), [1, 2, 3])
  })
})

describe('a MySQL cluster with a minimum of 0 ACU', { skip: await mysqlProblem() }, () => {
  let cluster: PausingCluster
  withSharedRegion(async (home) => {
    cluster = await PausingCluster.create(home, 'drowsy', 'mysql')
  })

  itPausesAndResumes(() => cluster)

  it('continues the logins that began with the greeting of the gateway, and the server decides on them', async () => {
    const [sessions] = await Promise.all([
      Promise.all([cluster.connect(), cluster.connect(), cluster.connect()]),
      assert.rejects(cluster.connect({ password: 'wrong' }), { code: 'ER_ACCESS_DENIED_ERROR' }),
      assert.rejects(cluster.connect({ isPlain: true }), { code: 'ER_SECURE_TRANSPORT_REQUIRED' }),
    ])
    let kept = 0
    for (const session of sessions) {
      const [row] = await session.rows('SELECT CONNECTION_ID() AS id, count(*) AS count FROM app.entries')
      assert.equal(row?.count, 1)
      if (row?.id === session.greetedId) kept++
      await session.close()
    }
    // The supervisor may take an id first.
    assert(kept > 0, 'sessions have the ids of their greetings')
  })

  it('loses no connection and no row when a client connects while it stops', async () => {
    await cluster.insertWhilePausing(2, 100)
    assert.deepEqual(await cluster.ids(), [1, 2])
  })
})
