/** The real Prometheus watches three hosts with the files of `deploy/`, and support bundles are collected. */
import assert from 'node:assert/strict'
import { appendFileSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '../../support/harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { PANEL_QUERIES, USED_METRICS } from '../../support/region/monitoring-files.ts'
import { type Prometheus, startPrometheus } from '../../support/region/prometheus.ts'
import { unpackBundle } from '../../support/region/support-bundle.ts'
import { freePort } from '../../support/storage/process-fleet.ts'
import { etcdOutage } from '../faults/hosts.ts'
import type { HostsWorkload } from '../topologies/three-hosts.ts'

const ROW = 'Qx7canaryrow'
const PASSWORD = 'Vk3canarypassword'
/** The region has no data for these. */
const EMPTY_PANELS = /Performance Insights|DSQL|secondary|verification/

/** The region needs a backup store. */
export const prometheusAlerts: HostsWorkload = ({ region, hosts }, resources) => {
  const host = (number: number) => region.host(number)
  const folder = resources.use(mkdtempDisposableSync(join(tmpdir(), 'borealis-monitoring-'))).path
  const targets = new Map<RegionHost, string>()
  const secrets = [ROW, PASSWORD]
  let prometheus: Prometheus
  let rootKey: string

  const scrape = (of: RegionHost, key?: string) =>
    fetch(`http://${targets.get(of)}/metrics`, { headers: key ? { authorization: `Basic ${btoa(key)}` } : {} })
  const measured = async (query: string) => Number((await prometheus.query(query))[0]?.value[1])

  /** Pending alerts count: `promtool` tests the delays. */
  async function alertsWhen(what: string, isMet: (names: readonly string[]) => boolean): Promise<void> {
    let names: string[] = []
    const check = async () => {
      names = (await prometheus.query('ALERTS')).map(({ metric }) => `${metric.alertname} ${metric.host ?? ''}`.trim())
      return isMet(names)
    }
    await until(what, check, SETTLE_MS_MAX).catch(() => assert.fail(`${what}: ${names}`))
  }

  async function collect(on: RegionHost, name: string) {
    const output = await on.borealis('support-bundle', '--to', join(folder, name))
    const files = unpackBundle(join(folder, name))
    for (const [path, text] of files)
      for (const [index, secret] of secrets.entries()) assert.ok(!text.includes(secret), `${path} has secret ${index}`)
    return { output, files, missing: JSON.parse(files.get('bundle.json') ?? '').missing as string[] }
  }

  async function checkLostHost(): Promise<void> {
    const expected = ['HostUnresponsive host-1', 'ScrapeFailing', 'EtcdDegraded', 'HostLossStopsWrites']
    await alertsWhen('the loss is noticed', (names) => expected.every((name) => names.includes(`Borealis${name}`)))
    assert.equal(await measured('count(borealis_cluster_info{cluster="demo"})'), 1)
    const { output, missing } = await collect(host(2), 'degraded.tar.gz')
    assert.match(output, /has logs of 2 of 3 hosts: host-2, host-3$/)
    assert.deepEqual(missing, ['host-1: no logs: the host does not respond'])
  }

  async function checkWithoutManager(): Promise<void> {
    const isAlone = async () =>
      /^borealis_host_etcd_has_leader\S+ 0$/m.test(await (await scrape(host(3), rootKey)).text())
    await until('etcd has no quorum', isAlone, SETTLE_MS_MAX)
    const text = await (await scrape(host(3), rootKey)).text()
    assert.match(text, /^borealis_host_manager_reachable\{host="host-3"\} 0$/m)
    assert.match(text, /^borealis_host_storage_zone_up\{host="host-3",zone="c"\} 1$/m)
    const refused = await Promise.all([scrape(host(3)), scrape(host(3), `${rootKey}x`)])
    assert.deepEqual(
      refused.map(({ status }) => status),
      [401, 401],
    )

    const { output, files, missing } = await collect(host(3), 'outage.tar.gz')
    assert.match(output, /has logs of 3 of 3 hosts: host-3, /)
    assert.match(missing[0] ?? '', /^no status and events: /)
    assert.equal(JSON.parse(files.get('host-2/state.json') ?? '').zones[0].zone, 'b')
  }

  return {
    async start() {
      const ofSingleHost = await host(1).metrics('?scope=local')
      assert.match(ofSingleHost, /^borealis_cluster_info\{cluster="demo"/m)
      assert.match(ofSingleHost, /^borealis_host_instances\{host="host-1",role="writer",state="available"\} 1$/m)
      assert.doesNotMatch(ofSingleHost, /^borealis_host_etcd_has_leader/m)
    },
    async grown() {
      for (const each of hosts) targets.set(each, `127.0.0.1:${await each.machine.forward('127.0.0.1', 8200)}`)
      prometheus = resources.use(await startPrometheus(folder, [...targets.values()], await freePort()))
      const exports = await host(1).borealis('credentials', '--format', 'env')
      const [id, secret] = ['ACCESS_KEY_ID', 'SECRET_ACCESS_KEY'].map(
        (name) => exports.match(`${name}='?([^'\n]+)`)?.[1],
      )
      rootKey = `${id}:${secret}`
      secrets.push(
        secret ?? '',
        await host(1).borealis('cluster', 'password', 'demo'),
        readFileSync(join(host(1).home.root, 'region/root.key'), 'utf8').trim(),
      )
    },
    checks: {
      async "stores each host's series, and the region's once"() {
        await until(
          'all hosts are scraped',
          async () => (await measured('sum(borealis_host_manager_reachable)')) === 3,
          SETTLE_MS_MAX,
        )
        assert.equal(await measured('count(borealis_cluster_info{cluster="demo"})'), 1)
        assert.equal(await measured('count(borealis_instance_info{instance="demo-1"})'), 1)
        assert.equal(await measured('sum(borealis_host_manager_active)'), 1)
        // The first host stops the zones that have moved.
        await until('three zones run', async () => (await measured('sum(borealis_host_storage_zone_up)')) === 3, 60_000)
        // The machine of the test may be short of both.
        await alertsWhen('no alert is active', (names) => names.every((name) => /MemoryLow|DiskFillingUp/.test(name)))
      },
      async 'exports every metric of the rules and the dashboard, on every host'() {
        for (const each of hosts) {
          const exported = new Set((await (await scrape(each)).text()).match(/(?<=^# TYPE )\w+/gm))
          assert.deepEqual([...USED_METRICS.difference(exported)], [])
        }
        await host(2).borealis('cluster', 'modify', 'demo', '--deletion-protection')
        for (const { title, query } of PANEL_QUERIES.filter(({ title }) => !EMPTY_PANELS.test(title)))
          await until(`${title} has data`, async () => (await prometheus.query(query)).length > 0, 30_000)
      },
      async 'collects a bundle without rows or secrets, also where its own logs repeat them'() {
        const sql = (statement: string) => host(1).borealis('psql', 'demo', '-Atc', statement)
        await sql(`CREATE TABLE people AS SELECT '${ROW}' AS name; CREATE ROLE app PASSWORD '${PASSWORD}'`)
        await assert.rejects(sql(`SELECT name::int FROM people`))
        const writer = await host(1).home.writer()
        appendFileSync(
          join(region.host(writer.machine).home.root, 'logs', `${writer.name}.log`),
          `the engine failed: ${ROW}\n`,
        )

        const { output, files, missing } = await collect(host(3), 'healthy.tar.gz')
        assert.match(output, /has logs of 3 of 3 hosts/)
        assert.deepEqual(missing, [])
        assert.match(files.get(`${writer.machine}/logs/${writer.name}.log`) ?? '', /the engine failed: <\d+>/)
        assert.match(files.get('events.log') ?? '', /db-cluster demo: /)
        assert.equal(JSON.parse(files.get('status.json') ?? '').clusters[0].name, 'demo')
        for (const { machine } of hosts) {
          assert.equal(JSON.parse(files.get(`${machine.name}/host.json`) ?? '').node, process.version)
          assert.match(files.get(`${machine.name}/logs/etcd.log`) ?? '', /"level":"\w+".*"msg":"/)
        }
      },
    },
    async across(inject, _, fault) {
      if (fault !== etcdOutage.name) return inject().then(checkLostHost)
      // With a second account, scrapes need a key.
      const accessFile = join(host(3).home.root, 'region/peers/metrics-access.json')
      await host(2).borealis('account', 'create', 'shop')
      assert.equal((await scrape(host(3))).status, 401)
      await until('the host has the rule', () => !readFileSync(accessFile, 'utf8').includes('null'), 30_000)
      await inject().then(checkWithoutManager)
    },
  }
}
