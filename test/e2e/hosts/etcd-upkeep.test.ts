// e2e: always
/** Real members of etcd with a small quota, and the upkeep of each manager with an injected clock. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { after, before, beforeEach, describe, it } from 'node:test'
import { alarmsOf, etcdHealth } from '../../../src/host/etcd/etcd-health.ts'
import { readQuotaBytes } from '../../../src/host/etcd/etcd-quota.ts'
import { EtcdUpkeep, RETRY_MS, regionCluster, TURN_MS } from '../../../src/host/etcd/etcd-upkeep.ts'
import { alarmWarnings } from '../../../src/host/etcd/etcd-warnings.ts'
import { SHARED_ETCD } from '../../../src/host/etcd/external-etcd.ts'
import { writeEtcdAccess } from '../../../src/host/peers/etcd-access.ts'
import { peerFiles } from '../../../src/host/peers/membership.ts'
import { etcdAccessFrom, readEtcdAccessFile } from '../../../src/system/etcd/etcd-access-file.ts'
import type { EtcdClient } from '../../../src/system/etcd/etcd-client.ts'
import { EtcdConnection } from '../../../src/system/etcd/etcd-connection.ts'
import { until } from '../../support/harness/waiting.ts'
import { EtcdCluster, fillEtcd } from '../../support/region/etcd-cluster.ts'

const MIB = 1 << 20
const QUOTA_BYTES = 8 * MIB
const HOUR_MS = 3_600_000
const patient = { timeoutMs: 60_000 }

describe('the space in etcd', () => {
  let cluster: EtcdCluster
  let etcd: EtcdClient
  let nowMs = 0
  let said: string[]
  before(async () => {
    cluster = await EtcdCluster.start(3, [`--quota-backend-bytes=${QUOTA_BYTES}`, '--auto-compaction-retention=0'])
    etcd = cluster.client()
  })
  beforeEach(() => {
    said = []
  })
  after(() => cluster.close())

  const managerOn = (index: number, isActive: boolean, rules: { movesLeader?: true } = {}): EtcdUpkeep =>
    new EtcdUpkeep({
      cluster: { ...regionCluster(cluster.home(index)), ...rules },
      etcd: cluster.client(index),
      now: () => nowMs,
      isActive: () => isActive,
      say: (line) => said.push(line),
    })
  const put = (key: string, value: string | Buffer = 'x') => etcd.txn({ apply: [{ put: key, value }] }, patient)
  const health = () => etcdHealth(cluster.home())
  const isKept = (revision: number): Promise<boolean> =>
    etcd.range({ prefix: 'none', revision }, patient).then(
      () => true,
      (error) => assert.equal(error.code, 'Compacted') ?? false,
    )
  const defragmented = (): string[] => said.flatMap((line) => /^etcd on (\S+) was defragmented/.exec(line)?.[1] ?? [])
  const isFragmented = async () => {
    await put('control/a')
    return (await health()).every(({ status }) => status && status.databaseBytes - status.usedBytes > 2 * MIB)
  }
  const hasAlarm = async (): Promise<boolean> => alarmsOf(await health()).includes('NOSPACE')
  const untilDisarmed = () => until('no member has the alarm', async () => !(await hasAlarm()))
  /** Members update their figures when they commit, a moment after a change. */
  const checkUntil = (manager: EtcdUpkeep, isMet: () => boolean, stepMs = 0): Promise<unknown> =>
    until(
      'the upkeep',
      async () => {
        nowMs += stepMs
        await manager.check()
        return isMet()
      },
      60_000,
    ).catch((error) => assert.fail(`${error.message}\n${said.join('\n')}`))

  it('has the quota that the members tell', async () => {
    assert.equal(await readQuotaBytes(etcd, await health()), QUOTA_BYTES)
  })

  it('is compacted after an hour by the active manager', async () => {
    const [active, standby] = [managerOn(0, true), managerOn(1, false)]
    const { revision: old } = await put('control/a')
    await put('control/a')
    for (const each of [active, standby]) await each.check()
    const { revision: recent } = await put('control/a')
    await put('control/a')
    nowMs += HOUR_MS - 1
    await active.check()
    nowMs += 1
    await standby.check()
    assert.equal(await isKept(old), true)
    await active.check()
    assert.deepEqual([await isKept(old), await isKept(recent)], [false, true])
  })

  it('is compacted after a minute while half of the quota is in use', async () => {
    const active = managerOn(0, true)
    const { revision: old } = await put('control/a')
    for (let i = 0; i < 68; i++) await put('control/a', randomBytes(MIB / 16))
    await put('control/a')
    await until('the figures', async () =>
      (await health()).every(({ status }) => status && 2 * status.usedBytes > QUOTA_BYTES),
    )
    await active.check()
    assert.equal(await isKept(old), true)
    nowMs += 60_000
    await active.check()
    assert.equal(await isKept(old), false)
  })

  it('is defragmented one member at a time, the leader last, and only while all members work', async () => {
    const active = managerOn(0, true)
    await until('all members have free pages', isFragmented, 60_000)
    await cluster.killMember(2)
    await put('control/a')
    await active.check()
    assert.deepEqual(said, [])
    await cluster.startMember(2)
    await until('all members have free pages', isFragmented, 60_000)
    const leader = await cluster.leader()
    for (const count of [1, 2, 3]) await checkUntil(active, () => defragmented().length === count)
    assert.deepEqual([new Set(defragmented()).size, defragmented()[2]], [3, `host-${leader + 1}`])
    for (const { databaseBytes } of await health()) assert.ok(databaseBytes !== null && databaseBytes < MIB)
  })

  it('gets another leader before that member is defragmented, if it spans regions', async () => {
    for (let count = 0; count < 12; count++) await put('control/a', Buffer.alloc(MIB / 4))
    await etcd.compact((await health())[0]?.url ?? '', (await put('control/a')).revision, patient)
    await until('all members have free pages', isFragmented, 60_000)
    await checkUntil(managerOn(0, true, { movesLeader: true }), () => defragmented().length === 3)
    assert.notEqual(defragmented()[2], `host-${(await cluster.leader()) + 1}`)
  })

  it('is freed after NOSPACE by a standby whose turn has come, also while a member is down', async () => {
    const standby = managerOn(1, false)
    await put('control/kept', 'kept')
    await fillEtcd(etcd, () => 'control/a')
    await cluster.killMember(0)
    await cluster.leader()
    assert.match((await alarmWarnings(cluster.home(1), await health())).join(), /NOSPACE.*by themselves/)
    await standby.check()
    nowMs += 2 * TURN_MS - 1
    await standby.check()
    assert.deepEqual([defragmented(), await hasAlarm()], [[], true])
    await checkUntil(standby, () => said.some((line) => line.includes('is disarmed')), 2 * TURN_MS)
    await put('control/a')
    assert.equal(`${(await etcd.get('control/kept'))?.value}`, 'kept')

    // The member returns with its full database, and may raise the alarm again.
    await cluster.startMember(0)
    const active = managerOn(0, true)
    const isSmall = async () => {
      nowMs += HOUR_MS
      await active.check()
      await put('control/a').catch(() => {})
      return (await health()).every(({ status }) => status?.alarms.length === 0 && status.databaseBytes < 2 * MIB)
    }
    await until('all members are small', isSmall, 60_000)
  })

  it('keeps the alarm while keys fill the quota, and is freed when they are deleted', async () => {
    const first = managerOn(0, false)
    // The first alarms may be due to free pages.
    for (let round = 0; !said.some((line) => /still full: .* quota of 8 MiB/.test(line)); round++) {
      assert.ok(round < 10, said.join('\n'))
      await fillEtcd(etcd, (i) => `control/large/${round}/${i}`)
      said = []
      await checkUntil(first, () => said.some((line) => /still full|is disarmed/.test(line)))
    }
    assert.equal(await hasAlarm(), true)
    const attempts = defragmented().length
    nowMs += RETRY_MS - 1
    await first.check()
    assert.equal(defragmented().length, attempts)
    await etcd.txn({ apply: [{ deletePrefix: 'control/large/' }] }, patient)
    await checkUntil(first, () => said.some((line) => line.includes('is disarmed')))
    await untilDisarmed()
  })

  it('is left alone in an external etcd while another program has keys there', async () => {
    const home = cluster.home(0)
    const files = peerFiles(home)
    const access = readEtcdAccessFile(files.etcd)
    rmSync(files.etcd)
    writeEtcdAccess(files.etcd, access, {
      BOREALIS_ETCD_URLS: access.endpoints.join(),
      BOREALIS_ETCD_CERTIFICATE: files.certificate,
      BOREALIS_ETCD_KEY: files.key,
      BOREALIS_ETCD_AUTHORITY: files.authorityCertificate,
    })
    const active = managerOn(0, true)
    const { revision } = await put('other/program')
    await put('other/program')
    await put('other/program')
    for (let i = 0; i < 3; i++, nowMs += HOUR_MS) await active.check()
    await fillEtcd(etcd, () => 'control/a')
    await until('the alarm', hasAlarm)
    await active.check()
    assert.deepEqual([said[0], defragmented(), await isKept(revision), await hasAlarm()], [SHARED_ETCD, [], true, true])
    assert.match((await alarmWarnings(home, await health())).join('\n'), /etcdctl compact.*\n.*another program/)

    await etcd.txn({ apply: [{ delete: 'other/program' }] }, patient)
    await checkUntil(active, () => said.some((line) => line.includes('is disarmed')))
    await untilDisarmed()
    await put('control/a')
  })

  it('is left alone while its data is corrupt', async (test) => {
    const home = cluster.home(1)
    const connection = new EtcdConnection(etcdAccessFrom(peerFiles(home).etcd))
    test.after(() => connection.close())
    const memberID = (await etcd.members())[0]?.id
    for (const alarm of ['NOSPACE', 'CORRUPT'])
      await connection.call('maintenance/alarm', { action: 'ACTIVATE', alarm, memberID }, patient)
    await until('both alarms', async () => `${alarmsOf(await health())}` === 'CORRUPT,NOSPACE')
    const manager = managerOn(1, true)
    for (let i = 0; i < 3; i++, nowMs += HOUR_MS) await manager.check()
    assert.deepEqual(said, ['etcd has the alarm CORRUPT: see borealis host list'])
    assert.match((await alarmWarnings(home, await health()))[0] ?? '', /CORRUPT.*restore a backup/)
  })
})
