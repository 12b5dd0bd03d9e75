/** Applications of a Helm release (docs/operate/kubernetes.md). */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { containerOf, inRescueMode, loseDisks, untilFailed } from '../faults/kubernetes.ts'
import { Ledger } from '../ledger.ts'
import {
  CLUSTERS,
  IMAGE,
  isReady,
  type KubernetesRelease,
  type ReleaseWorkload,
} from '../topologies/kubernetes-release.ts'

/** Three hosts and Kubernetes itself share the CPUs. */
const PAUSE_MS = 200

/** One client of each engine commits through the Service `NAME-rw`. */
export const commits: ReleaseWorkload = (release, resources) => {
  const ledgers = CLUSTERS.map((cluster) =>
    resources.use(new Ledger(() => release.connect(cluster), { pauseMs: PAUSE_MS })),
  )
  const progress = () => Promise.all(ledgers.map((ledger) => ledger.commits(10)))
  return {
    async start() {
      for (const cluster of CLUSTERS) await release.sql(cluster, 'CREATE TABLE ledger (id int)')
      for (const ledger of ledgers) ledger.run()
      await progress()
    },
    async across(inject, test) {
      for (const ledger of ledgers) ledger.longestGapMs = 0
      const { pauseMsMax = Number.POSITIVE_INFINITY, heal } = await inject()
      // A failover must not need the fault to end.
      if (Number.isFinite(pauseMsMax)) await progress()
      await heal()
      await progress()
      const gaps = ledgers.map(({ longestGapMs }) => longestGapMs)
      test.diagnostic(
        `longest time without a commit, in ms: ${CLUSTERS.map((name, i) => `${name} ${gaps[i]}`).join(', ')}`,
      )
      for (const ledger of ledgers) await ledger.check()
      assert(Math.max(...gaps) <= pauseMsMax, `writes paused for ${gaps.join(' and ')} ms`)
    },
    async finish() {
      for (const cluster of CLUSTERS) await release.borealis('db-0', 'volume', 'check', cluster)
    },
    history: () => ledgers,
  }
}

const MANUAL = join(import.meta.dirname, '../../../docs/operate/kubernetes.md')

/** Runs the pod of the manual. @returns its output */
async function runFirstQuery(release: KubernetesRelease): Promise<string> {
  const [pod = ''] = /^apiVersion: v1\nkind: Pod\n[^`]+/m.exec(readFileSync(MANUAL, 'utf8')) ?? []
  const image = `image: ${IMAGE}\n      imagePullPolicy: Never`
  await release.node.run(['kubectl', 'apply', '--filename=-'], pod.replace(/image: .*/, image))
  await release.until('psql has ended', async () =>
    /Succeeded|Failed/.test((await release.get('pod', 'first-query')).status.phase),
  )
  return release.kubectl('logs', 'first-query')
}

const RENAME = ['borealis', 'cluster', 'modify', 'notes', '--rename', 'notes-old']

const untilProblem = (release: KubernetesRelease, problem: RegExp) =>
  release.until(`${problem}`, async () => problem.test((await release.get('configmap', 'db-region')).data.problems))

/** The Services lead to the right instances, and the Secrets stay the same. */
export const connections: ReleaseWorkload = (release) => ({
  checks: {
    async 'psql in another pod connects with the Secret and verify-full'() {
      assert.equal(await runFirstQuery(release), 't')
    },
    async "the API's certificate has the name of its Service"() {
      const script = "fetch('https://db.default.svc:8200/metrics').then(({ status }) => console.log(status))"
      const trusting = ['env', 'NODE_EXTRA_CA_CERTS=/var/lib/borealis/authority.crt', 'node', '-e', script]
      assert.equal(await release.kubectl('exec', 'db-0', '--', ...trusting), '200')
    },
    async "engines are in their container's cgroup, and do not see its token"() {
      const { instances } = await release.status()
      const { enginePid } = instances.find(({ cluster, role }) => cluster === 'shop' && role === 'writer')!
      const pod = release.values.hosts > 1 ? await release.podOfWriter('shop') : 'db-0'
      const inPod = (...command: string[]) => release.kubectl('exec', pod, '--', ...command)
      assert.equal(await inPod('cat', `/proc/${enginePid}/cgroup`), await inPod('cat', '/proc/1/cgroup'))
      for (const path of ['run/secrets/kubernetes.io/serviceaccount/token', 'run/borealis-key/root.key']) {
        await inPod('stat', `/proc/1/root/${path}`)
        await assert.rejects(inPod('stat', `/proc/${enginePid}/root/${path}`), /No such file/)
      }
    },
    async 'a proxy gets a Service'() {
      await release.borealis('db-0', 'proxy', 'create', 'shop')
      assert.deepEqual(await release.sql('shop', 'SELECT 1', 'shop-proxy'), [1])
      await release.borealis('db-0', 'proxy', 'delete', 'shop')
      await release.until('the Service is gone', async () => !(await release.get('service', 'shop-proxy')))
    },
  },
  async across(inject) {
    const before = await release.secret('shop-app')
    await (await inject()).heal()
    assert.deepEqual(await release.secret('shop-app'), before)
    const { instances } = await release.status()
    const hasReaders = instances.some(({ role }) => role === 'reader')
    assert.deepEqual(await release.sql('shop', 'SELECT pg_is_in_recovery()', 'shop-ro'), [hasReaders])
    assert.deepEqual(await release.sql('blog', 'SELECT @@super_read_only', 'blog-ro'), [Number(hasReaders)])
  },
})

/** The controller follows the commands and the values. */
export const lifecycle: ReleaseWorkload = (release) => {
  const borealis = (...args: string[]) => release.borealis('db-0', ...args)
  return {
    checks: {
      async 'a restored cluster takes the Services of the damaged one in a swap, and loses them in a rename'() {
        await borealis('cluster', 'create', 'notes', '--readers', '0')
        await release.sql('notes', 'CREATE TABLE kept AS SELECT 7')
        await borealis('cluster', 'clone', 'notes', 'restored')
        await release.sql('notes', 'DROP TABLE kept')
        assert.deepEqual(await release.sql('restored', 'TABLE kept'), [7])
        const { spec } = await release.get('service', 'notes-rw')
        const container = await containerOf(release, 'db-0')
        await borealis('cluster', 'swap', 'notes', 'restored')
        assert.deepEqual(await release.sql('notes', 'TABLE kept'), [7])
        assert.deepEqual((await release.get('service', 'notes-rw')).spec, spec)
        // The controller cannot act in between.
        await release.node.run(['pkill', '-STOP', '-x', 'kube-apiserver'])
        await release.node.run(['ctr', '--namespace=k8s.io', 'tasks', 'exec', '--exec-id=rename', container, ...RENAME])
        await assert.rejects(release.connect('notes'), /ECONNREFUSED/)
        await release.node.run(['pkill', '-CONT', '-x', 'kube-apiserver'])
        assert.deepEqual(await release.sql('notes-old', 'TABLE kept'), [7])
        for (const name of ['restored', 'notes-old']) await borealis('cluster', 'delete', name)
        const isGone = async () =>
          !/notes|restored/.test((await release.kubectl('get', 'services,secrets')) + (await borealis('port', 'list')))
        await release.until('Services, Secrets and ports are gone', isGone)
      },
      async "the values add and remove readers, delete no cluster, and take over no one else's Service"() {
        const foreign = {
          apiVersion: 'v1',
          kind: 'Service',
          metadata: { name: 'extra-ro' },
          spec: { ports: [{ port: 1 }] },
        }
        await release.apply(foreign)
        const extra = { name: 'extra', readers: 0 }
        const hasInstances = (count: number) =>
          release.until(
            `${count} instances`,
            async () =>
              (await release.status()).instances.filter(({ cluster }) => cluster === 'extra').length === count,
          )
        release.values.clusters.push(extra)
        for (const readers of [1, 0]) {
          extra.readers = readers
          await release.helm()
          await hasInstances(1 + readers)
        }
        await untilProblem(release, /there is no Service extra-ro, as another one has that name/)
        assert.deepEqual((await release.get('service', 'extra-ro')).spec.ports[0].port, 1)
        await borealis('cluster', 'delete', 'extra')
        await untilProblem(release, /cluster extra: it was deleted or renamed/)
        release.values.clusters.pop()
        await release.helm()
        await untilProblem(release, /^$/)
      },
      async 'the values cannot rename the region, and a version that the image lacks is reported'() {
        await assert.rejects(release.helm('--set=region=eu-west-1'), /the region is called local-1/)
        await release.helm('--set=clusters[2].name=older', '--set-string=clusters[2].version=14')
        await untilProblem(release, /cluster older does not start: .*not installed/)
        await release.helm()
        await borealis('cluster', 'delete', 'older')
      },
      async 'a DSQL cluster starts without a download, and gets its Secret'() {
        const [id] = /\b[a-z\d]{26}\b/.exec(await borealis('dsql', 'create', 'ledger'))!
        assert.equal((await release.secret(`dsql-${id}-app`)).host, `dsql-${id}-rw`)
        await borealis('dsql', 'delete', id, '--force')
      },
      async "another account's cluster gets no Service"() {
        await borealis('account', 'create', 'staging')
        const inStaging = ['exec', 'db-0', '--', 'env', 'BOREALIS_ACCOUNT=staging', 'borealis', 'cluster']
        await release.kubectl(...inStaging, 'create', 'foreign', '--readers', '0')
        assert.doesNotMatch(await release.kubectl('get', 'services,secrets'), /foreign/)
        await release.kubectl(...inStaging, 'delete', 'foreign')
      },
      async 'a pod becomes ready although a cluster is stopped'() {
        await borealis('cluster', 'stop', 'shop')
        await release.kubectl('delete', 'pod', 'db-0')
        await release.until('it is ready', async () => (await release.pods()).some(isReady))
        await borealis('cluster', 'start', 'shop')
        await release.recovered()
      },
      async 'a pod without /dev/fuse fails with the reason'() {
        const withoutDevice = [
          '--set=fuse.resource=ephemeral-storage',
          '--set=resources.limits.ephemeral-storage=1Gi',
          '--set=clusters=null',
        ]
        await release.node.run([
          'helm',
          'install',
          'bare',
          '/checkout/deploy/helm/borealis',
          '--values=/values.json',
          ...withoutDevice,
        ])
        assert.match(
          await untilFailed(release, 'bare-0'),
          /this pod cannot mount volumes, for which it needs the device \/dev\/fuse/,
        )
        await release.node.run(['helm', 'uninstall', 'bare'])
      },
    },
    across: async (inject) => (await inject()).heal(),
  }
}

/** After the other workloads have finished, two disks are lost. The last commits may go with them. */
export const lastHost: ReleaseWorkload = (release) => ({
  start: () => release.sql('shop', 'CREATE TABLE early AS SELECT 7'),
  across: async (inject) => (await inject()).heal(),
  async finish() {
    const lost = (await release.status()).machines.filter(({ address }) => !address.startsWith('db-2.'))
    await loseDisks(release, 'db-0', 'db-1')
    assert.match(
      await untilFailed(release, 'db-0'),
      /no majority of the hosts has admitted it.*host recover.*region restore/,
    )
    assert(!(await release.pods()).some(isReady))
    await inRescueMode(release, 'db-2', 'host', 'recover', '--hosts-off', lost.map(({ name }) => name).join())
    await release.recovered()
    assert.deepEqual(await release.sql('shop', 'TABLE early'), [7])
  },
})

/** After the other workloads have finished, the region is restored without its disks. Two of them then return. */
export const restoredRegion: ReleaseWorkload = (release) => ({
  start: () => release.sql('shop', 'CREATE TABLE early AS SELECT 7'),
  across: async (inject) => (await inject()).heal(),
  async finish() {
    await release.kubectl('delete', 'persistentvolumeclaim', '--wait=false', 'home-db-0')
    await inRescueMode(release, 'db-0', 'region', 'restore', '--from', '/var/lib/borealis-backups')
    for (const pod of ['db-1', 'db-2']) assert.match(await untilFailed(release, pod), /a host of another region/)
    await loseDisks(release, 'db-1', 'db-2')
    await release.recovered()
    assert.deepEqual(await release.sql('shop', 'TABLE early'), [7])
  },
})
