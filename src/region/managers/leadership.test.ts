import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { DatabaseSync } from 'node:sqlite'
import { after, before, beforeEach, describe, it } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import { EtcdCluster } from '../../../test/support/region/etcd-cluster.ts'
import { leaseOf } from '../../../test/support/region/manager-state.ts'
import { writeHostStage } from '../../instance/failure-detection/host-stage.ts'
import { type EtcdClient, EtcdError } from '../../system/etcd/etcd-client.ts'
import type { SharedLease } from '../../system/time/shared-lease.ts'
import { ControlReplica, fillEtcd } from './control-replica.ts'
import { activeManager, HEARTBEAT, Leadership, type LeadershipOptions } from './leadership.ts'
import { startLeaseThread } from './renewal-thread.ts'

const CANDIDATE = join(import.meta.dirname, '../../../test/support/region/manager-candidate.ts')
const NEVER_MS = 600_000
const PATIENT_MS = 120_000

describe('the lease of managers', () => {
  let cluster: EtcdCluster
  let etcd: EtcdClient
  before(async () => {
    cluster = await EtcdCluster.start(3)
    etcd = cluster.client()
  })
  after(() => cluster.close())
  const empty = () => etcd.txn({ apply: [{ deletePrefix: 'manager/' }] }, { timeoutMs: PATIENT_MS })
  beforeEach(empty)

  const acquire = (machine: string, options: Partial<LeadershipOptions> = {}) =>
    Leadership.acquire({ etcd, machine, timeouts: leaseOf(NEVER_MS), onLost: assert.fail, ...options })

  it('goes to one candidate, and to the next when that resigns', async () => {
    assert.equal(await activeManager(etcd), undefined)
    const reasons: string[] = []
    const elected: Leadership[] = []
    const onWaiting = (reason: string) => reasons.push(reason)
    const all = ['host-1', 'host-2'].map(async (name) => elected.push(await acquire(name, { onWaiting })))
    await until(
      'one waits',
      () => elected.length > 0 && reasons.includes(`${elected[0]?.machine} is the active manager`),
    )
    const [first] = elected as [Leadership]
    assert.deepEqual([elected.length, await activeManager(etcd)], [1, first.machine])
    await first.resign()
    await Promise.all(all)
    const second = elected[1] as Leadership
    assert.ok(second.term > first.term)
    assert.deepEqual(
      [first.predecessor, second.predecessor],
      [undefined, { machine: first.machine, hasResigned: true }],
    )
    await assert.rejects(first.confirm(), /no longer the active manager: it has resigned/)
    await second.resign()
    assert.equal(await activeManager(etcd), undefined)
  })

  it('has a higher term after a clock that was ahead, and after etcd has forgotten the last one', async () => {
    const termOfNext = async () => {
      const leadership = await acquire('host-1')
      await leadership.resign()
      return leadership.term
    }
    const forgotten = await termOfNext()
    await empty()
    assert.ok((await termOfNext()) > forgotten)
    await etcd.txn({ apply: [{ put: 'manager/holder', value: '{"term":9000000000000}' }] })
    assert.equal(await termOfNext(), 9_000_000_000_001)
  })

  it('is not waited for when the own claim got no answer', async () => {
    const client = cluster.client()
    client.txn = async (transaction) => {
      client.txn = (next) => etcd.txn(next)
      await etcd.txn(transaction)
      throw new EtcdError('Unreachable', 'no answer')
    }
    await (await acquire('host-1', { etcd: client })).resign()
  })

  it('can be waited for until a signal', async () => {
    const holder = await acquire('host-1')
    const stop = new AbortController()
    await assert.rejects(acquire('host-2', { signal: stop.signal, onWaiting: () => stop.abort() }), {
      name: 'AbortError',
    })
    await holder.resign()
  })

  it('is given up by a manager that is cut off, before another one has it', async () => {
    const client = cluster.client()
    const order: string[] = []
    await acquire('host-1', { etcd: client, timeouts: leaseOf(2000), onLost: () => order.push('lost') })
    client.txn = () => new Promise(() => {})
    const next = await acquire('host-2', { timeouts: leaseOf(2000), onLost: () => {} })
    order.push('acquired')
    await next.resign()
    assert.deepEqual(order, ['lost', 'acquired'])
  })

  it('is renewed while the main thread is blocked, until that counts as hung', async () => {
    const home = cluster.home(0)
    const revision = async () => (await etcd.get(HEARTBEAT, { timeoutMs: PATIENT_MS }))?.modRevision
    const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
    writeHostStage(home.root, 'shared')
    for (const [stallMsMax, isRenewed] of [
      [NEVER_MS, true],
      [0, false],
    ] as const) {
      const thread = startLeaseThread(home, assert.ifError, stallMsMax)
      let lease: SharedLease | undefined
      // Only the thread reaches etcd.
      const client = cluster.client()
      const leadership = await acquire('host-1', {
        etcd: client,
        timeouts: leaseOf(10_000),
        onLost: () => {},
        renewElsewhere: (shared, heartbeat) => {
          client.txn = () => new Promise(() => {})
          lease = shared
          thread(shared, heartbeat)
        },
      })
      const [claimedUntilMs, claimed] = [lease?.untilMs, await revision()]
      for (let ms = 0; ms < (isRenewed ? PATIENT_MS : 2000) && lease?.untilMs === claimedUntilMs; ms += 50) block(50)
      assert.equal(lease?.untilMs !== claimedUntilMs, isRenewed)
      if (!isRenewed) assert.equal(await revision(), claimed)
      leadership.abandon('the test is over')
      await empty()
    }
  })

  it('allows nothing to a manager whose clock has not noticed its end', async () => {
    const reasons: string[] = []
    const suspended = await acquire('host-1', { onLost: (reason) => reasons.push(reason) })
    await empty()
    const next = await acquire('host-2')
    await assert.rejects(suspended.txn({ apply: [{ put: 'effect', value: '' }] }), /no longer the active manager/)
    assert.deepEqual([reasons, await etcd.get('effect')], [['another manager has taken over'], undefined])
    await next.resign()
  })

  it('outlasts an election in etcd', async () => {
    const leader = await cluster.leader()
    const leadership = await acquire('host-1', { etcd: cluster.client(leader) })
    await cluster.killMember(leader)
    assert.equal((await leadership.txn({ apply: [{ put: 'after', value: '' }] })).outcome, 'applied')
    await leadership.resign()
    await cluster.startMember(leader)
  })

  it('keeps every decision with an effect when managers are killed or frozen, and etcd loses its quorum', async (t) => {
    const home = cluster.home(0)
    const first = new DatabaseSync(home.control)
    first.exec('CREATE TABLE decision (number INTEGER PRIMARY KEY, term INTEGER)')
    first.close()
    await fillEtcd(etcd, home)
    const candidates = cluster.hosts.map(({ home, machine }) => {
      const command = ['--pdeathsig', 'KILL', process.execPath, CANDIDATE, home.root, machine.name, '2000']
      const child = spawn('setpriv', command, { stdio: ['ignore', 'pipe', 'inherit'] })
      t.after(() => child.kill('SIGKILL'))
      const lines: { effect?: { number: number; term: number }; lost?: string; waiting?: string }[] = []
      createInterface({ input: child.stdout }).on('line', (line) => lines.push(JSON.parse(line)))
      return { child, lines }
    })
    const effects = (of = candidates) => of.flatMap(({ lines }) => lines.flatMap(({ effect }) => effect ?? []))
    const nextActive = (among: typeof candidates) => {
      const counts = among.map((each) => effects([each]).length)
      const isActive = (each: (typeof among)[number], i: number) => effects([each]).length >= (counts[i] ?? 0) + 5
      return until('a manager has effects', () => among.find(isActive), PATIENT_MS)
    }

    const frozen = await nextActive(candidates)
    frozen.child.kill('SIGSTOP')
    const killed = await nextActive(candidates.filter((each) => each !== frozen))
    frozen.child.kill('SIGCONT')
    await until('the frozen manager gives up', () => frozen.lines.some(({ lost }) => lost), PATIENT_MS)
    killed.child.kill('SIGKILL')
    const left = candidates.filter((each) => each !== killed)
    await nextActive(left)

    await Promise.all([cluster.killMember(0), cluster.killMember(1)])
    const isIdle = ({ lines }: (typeof left)[number]) => lines.at(-1)?.effect === undefined
    await until('no manager is active', () => left.every(isIdle), PATIENT_MS)
    await Promise.all([cluster.startMember(0), cluster.startMember(1)])
    await nextActive(left)
    await Promise.all(left.map(({ child }) => child.kill('SIGKILL') && once(child, 'close')))

    await empty()
    const last = await acquire('host-1')
    await ControlReplica.restore(last, home)
    await last.resign()
    using database = new DatabaseSync(home.control)
    const stored = database.prepare('SELECT term FROM decision WHERE number = ?')
    for (const { number, term } of effects()) assert.equal(stored.get(number)?.term, term)
    const terms = database
      .prepare('SELECT term FROM decision ORDER BY number')
      .all()
      .map(({ term }) => Number(term))
    assert.deepEqual(
      terms,
      terms.toSorted((a, b) => a - b),
    )
    assert.ok(new Set(terms).size >= 4)
  })
})
