// e2e: always
/** The agent of a single host is killed, hangs, or outlives its region, while an encrypted cluster runs. */
import assert from 'node:assert/strict'
import { readdirSync, rmSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { AgentProcess } from '../../../src/host/agent-process.ts'
import { agentFiles, homeAt } from '../../../src/host/home/home.ts'
import { mountingCommand } from '../../../src/host/home/mount-check.ts'
import type { HostOperation } from '../../../src/host/interface/host-agent.ts'
import { ProcessList } from '../../../src/host/processes/process-list.ts'
import { RemoteAgent } from '../../../src/host/remote/remote-agent.ts'
import { connectLocally } from '../../../src/ipc/local-stream.ts'
import { nameSettings } from '../../../src/region/endpoints/region-names.ts'
import { Region } from '../../../src/region/region.ts'
import { isAlive, signal } from '../../../src/system/process/processes.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const WAIT_MS_MAX = 120_000
const PASSWORD = 'Master-Secret-1'

describe('the agent of a host', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  let client: pg.Client
  let rows = 0

  const waitFor = <T>(what: string, condition: () => Promise<T | false> | T | false) =>
    until(what, condition, WAIT_MS_MAX)
  const listed = (kind: string) => ProcessList.read(homeAt(home.root).state).filter((each) => each.kind === kind)
  const pids = () =>
    ['instance', 'zone', 'gateway'].flatMap((kind) =>
      listed(kind)
        .map(({ pid }) => pid)
        .sort(),
    )
  const agentPid = async () => (await home.status()).agentPid ?? assert.fail('there is no agent')

  async function kill(...victims: readonly number[]): Promise<void> {
    for (const pid of victims) signal(pid, 'SIGKILL')
    await waitFor('the processes have ended', () => !victims.some(isAlive))
  }

  /** Uses the session of the beginning, which ends with its engine. */
  async function commit(): Promise<void> {
    await client.query('INSERT INTO kept VALUES (1)')
    assert.equal((await client.query('SELECT FROM kept')).rowCount, ++rows)
  }

  const replaced = (kind: string, pid: number) =>
    waitFor(`the ${kind} is restarted`, () => listed(kind).some((each) => each.pid !== pid && isAlive(each.pid)))

  before(async () => {
    // With one copy, no commit succeeds while the only zone lacks the key.
    home = await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '128'])
    await home.up()
    await home.api(async (rds) => {
      const cluster = { DBClusterIdentifier: 'demo', Engine: 'aurora-postgresql' }
      await rds.createDBCluster({
        ...cluster,
        MasterUsername: 'postgres',
        MasterUserPassword: PASSWORD,
        StorageEncrypted: true,
      })
      await rds.createDBInstance({ ...cluster, DBInstanceIdentifier: 'demo-1', DBInstanceClass: 'db.t4g.medium' })
    })
    await waitFor('the writer is available', async () => (await home.writer()).state === 'available')
    client = await home.connect('demo', { password: PASSWORD })
    await client.query('CREATE TABLE kept (n int)')
  })
  after(async () => {
    await client?.end()
    await home[Symbol.asyncDispose]()
  })

  for (const [what, name] of [
    ['was killed', 'SIGKILL'],
    ['hangs', 'SIGSTOP'],
  ] as const)
    it(`is restarted when it ${what}, and adopts all processes`, async () => {
      const [earlier, running] = [await agentPid(), pids()]
      assert.deepEqual(home.processes('agent-main.'), [earlier])
      signal(earlier, name)
      await commit()
      await waitFor('another agent answers', async () => (await agentPid()) !== earlier)
      await waitFor('the writer is available', async () => (await home.writer()).state === 'available')
      await commit()
      assert.deepEqual(pids(), running)
      assert.equal(isAlive(earlier), false)
    })

  it('gets the volume keys again after its restart, for a zone that it restarts later', async () => {
    await commit()
    const zone = await home.zonePid('a')
    await kill(zone)
    await replaced('zone', zone)
    await commit()
  })

  it('outlives a killed region and restarts its gateway. The next region adopts it, with new settings for zones', async () => {
    const { pid, agentPid: earlier } = await home.status()
    const gateway = listed('gateway')[0]?.pid ?? 0
    await kill(pid, gateway)
    await replaced('gateway', gateway)
    const setting = `logRetainBytes=${512 << 20}`
    assert.equal(
      (await home.borealis('up', '--detach', '--no-demo', '--memory-mib', '128', '--set', setting)).status,
      0,
    )
    assert.equal(await agentPid(), earlier)
    const zone = await home.zonePid('a')
    await kill(zone)
    await replaced('zone', zone)
    assert(home.processes(setting).includes(listed('zone')[0]?.pid ?? 0))
    await commit()
  })

  it('is replaced by a region with another environment', async () => {
    const [{ pid }, earlier, running] = [await home.status(), await agentPid(), pids()]
    await kill(pid)
    home.environment.BOREALIS_DEBUG = '1'
    await home.up()
    assert.deepEqual(home.processes('agent-main.'), [await agentPid()])
    assert.equal(isAlive(earlier), false)
    assert.deepEqual(pids(), running)
    await commit()
  })

  it('adopts the processes of a version that had no agent', async () => {
    const running = pids()
    await kill((await home.status()).pid, await agentPid())
    for (const file of Object.values(agentFiles(homeAt(home.root)))) rmSync(file, { force: true })
    await home.up()
    await waitFor('the zone is adopted', async () => (await home.status()).storageNodes[0]?.state === 'running')
    assert.deepEqual(pids(), running)
    await commit()
  })

  it('supervises zone and gateway without a manager, leaves the zone its keys, and stops everything', async () => {
    await kill((await home.status()).pid, await agentPid())
    const paths = homeAt(home.root)
    const host = new AgentProcess({
      home: paths,
      mounting: await mountingCommand(paths),
      memoryMib: 128,
      say: () => {},
    })
    try {
      await host.ready
      const gateway = listed('gateway')[0]?.pid ?? 0
      await kill(...home.processes('agent-main.'), gateway)
      await replaced('gateway', gateway)
      let state = ''
      await waitFor('the zone is adopted', () => {
        host.agent.subscribe((event) => {
          if (event.event === 'state') state = event.zones[0]?.state ?? ''
        })()
        return state === 'running'
      })
      await assert.rejects(host.agent.request('toString' as HostOperation, {}), /the agent has no operation "toString"/)
      await commit()
    } finally {
      await host.stop()
    }
    assert.deepEqual([home.processes(), home.mounts], [[], 0])
    assert.deepEqual(
      readdirSync(paths.region).filter((name) => /agent|processes/.test(name)),
      [],
    )
  })

  it('is started again by the next region, which has all rows', async () => {
    await home.up()
    client = await home.connect('demo', { password: PASSWORD })
    await commit()
  })

  it('continues with all processes when a region leaves', async () => {
    await kill((await home.status()).pid)
    const [running, paths] = [pids(), homeAt(home.root)]
    const agent = new RemoteAgent({
      connect: () => connectLocally(agentFiles(paths).socket),
      silentAfterMs: () => WAIT_MS_MAX,
    })
    try {
      const region = await Region.open({
        ...{ home: paths, agent, copies: undefined, nodeSettings: [], memoryMib: 128, say: () => {} },
        names: nameSettings(home.environment),
        api: { host: '127.0.0.1', port: 0 },
      })
      await region.start(false)
      await region.leave()
    } finally {
      agent.close()
    }
    assert.deepEqual(pids(), running)
    await commit()
    await home.up()
  })

  it('stops everything when neither its region nor its home is left', async () => {
    await kill((await home.status()).pid)
    rmSync(homeAt(home.root).region, { recursive: true, maxRetries: 10 })
    await waitFor('no process is left', () => home.processes().length === 0)
    assert.equal(home.mounts, 0)
  })
})
