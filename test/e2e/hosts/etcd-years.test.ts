// e2e: release, alone
/** Three hosts begin on etcd 3.4 with a small quota. It fills up and is upgraded, under load (docs/operate/etcd.md). */
import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import { until } from '../../support/harness/waiting.ts'
import { type HostsLedger, startLedger } from '../../support/hosts/hosts-ledger.ts'
import { HostsRegion, isComplete, type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { debianEtcdProgram } from '../../support/region/etcd-cluster.ts'

const QUOTA_BYTES = 16 << 20
const IMPORTS = `const { withEtcd } = await import('${new URL('../../../src/host/peers/open-etcd.ts', import.meta.url)}')
const { fillEtcd } = await import('${new URL('../../support/region/etcd-cluster.ts', import.meta.url)}')`

describe('etcd over the years', { skip: await hostsProblem() }, () => {
  let folder: string
  let region: HostsRegion
  let ledger: HostsLedger
  let members: [RegionHost, RegionHost, RegionHost]

  function provide({ home, machine }: RegionHost, program: string): void {
    const path = join(folder, machine.name)
    writeFileSync(`${path}.new`, `#!/bin/sh\nexec ${program} "$@" --quota-backend-bytes=${QUOTA_BYTES}\n`, {
      mode: 0o755,
    })
    renameSync(`${path}.new`, path)
    home.environment.BOREALIS_ETCD = path
  }

  function useEtcd(expression: string): Promise<string> {
    const [{ machine, home }] = members
    const script = `${IMPORTS}\nawait withEtcd({ peers: '${home.root}/region/peers' }, (etcd) => ${expression})`
    return machine.run([process.execPath, '--input-type=module', '--eval', script])
  }

  const count = (pattern: RegExp): number => members.flatMap(({ home }) => home.logs().match(pattern) ?? []).length
  const metrics = (): Promise<string> =>
    members[0].machine.run(['curl', '--silent', '--noproxy', '*', 'http://127.0.0.1:8200/metrics'])

  async function recovers(): Promise<void> {
    await members[0].statusWhen('the region is complete', isComplete)
    await ledger.progress(...members)
    await ledger.check(members[1])
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-etcd-programs-'))
    region = await HostsRegion.create(4)
    members = [region.host(1), region.host(2), region.host(3)]
    for (const host of region.hosts) provide(host, await debianEtcdProgram('bookworm'))
    await members[0].up()
    ledger = await startLedger(members[0])
    await region.grow(members.slice(1))
    ledger.runOn(...members.slice(1))
  })
  afterEach((t) => {
    t.diagnostic(`longest time without a commit: ${Math.round(ledger.longestGapMs)} ms`)
    ledger.longestGapMs = 0
    if (!t.passed) for (const { home } of members) console.log(home.logs())
  })
  after(async () => {
    await ledger?.stop()
    await region?.[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true, force: true })
  })

  it('recovers by itself when history has filled it', async (t) => {
    await useEtcd(`fillEtcd(etcd, () => 'filling')`)
    const startMs = performance.now()
    await until('a manager disarms the alarm', () => count(/is disarmed/g) > 0, SETTLE_MS_MAX)
    t.diagnostic(`disarmed after ${Math.round(performance.now() - startMs)} ms`)
    await recovers()
    await until('the quota', async () => (await metrics()).includes(`\nborealis_etcd_quota_bytes ${QUOTA_BYTES}\n`))
  })

  it('is upgraded host by host, and then refuses a host with 3.4', async () => {
    const [first] = members
    assert.match(await first.borealis('host', 'list'), /etcd 3\.4\.\d+ on host-1, host-2, host-3 is out of support/)
    for (const host of members) {
      provide(host, await debianEtcdProgram('sid'))
      assert.match(await host.borealis('host', 'upgrade-etcd'), /was upgraded from 3\.4\./)
    }
    await recovers()
    assert.doesNotMatch(await first.borealis('host', 'list'), /etcd/)
    await assert.rejects(region.host(4).join(await first.borealis('host', 'invite')), /is older than the region's/)
    assert.equal((await first.home.status()).machines.length, 3)
  })

  it('is reported as full while keys fill it, and has a manager again when they are deleted', async () => {
    const [first, , third] = members
    const outcomes = (): number => count(/is disarmed|is still full/g)
    // The first alarms may be due to free pages.
    for (let round = 0; count(/is still full/g) === 0; round++) {
      const earlier = outcomes()
      await useEtcd(`fillEtcd(etcd, (write) => 'filling/${round}/' + write)`)
      await until('an attempt to free space', () => outcomes() > earlier, SETTLE_MS_MAX)
    }
    await until(
      'the manager has lost its lease',
      () =>
        first.home.status().then(
          () => false,
          () => true,
        ),
      SETTLE_MS_MAX,
    )
    await assert.rejects(first.borealis('host', 'list'), /NOSPACE and rejects writes.*no manager.*NOSPACE/s)
    assert.match(await metrics(), /^borealis_etcd_alarm\{host="host-1",alarm="NOSPACE"\} 1$/m)
    await ledger.progress(...members)
    await third.borealis('down')
    await assert.rejects(third.borealis('host', 'restore'), /nothing was restored, because etcd has the alarm NOSPACE/)
    await useEtcd(`etcd.txn({ apply: [{ deletePrefix: 'filling' }] })`)
    await first.statusWhen('a manager is active', () => true)
    await third.up()
    await recovers()
  })
})
