/** Lints and renders the chart with the real Helm. `test/robustness/scenarios/kubernetes*.test.ts` install it. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { loadAllYaml } from '@kubernetes/client-node'
import { ENGINES } from '../../src/engine/engines.ts'
import { configuredRelease, labelsOf, objectNames, podAddress } from '../../src/kubernetes/release.ts'
import { parseValues } from '../../src/kubernetes/release-values.ts'
import { ownVersion } from '../../src/system/own-version.ts'
import { installHelm } from '../support/kubernetes/programs.ts'
import { missingProgram } from '../support/packaging/debian-root.ts'

const CHART = join(import.meta.dirname, '../../deploy/helm/borealis')
const skip = missingProgram('micromamba')

describe('the Helm chart', { skip }, async () => {
  const program = skip ? '' : await installHelm()
  const helm = (...args: string[]) => execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' })

  /** @returns the objects by `KIND NAME` */
  function render(values: object) {
    const args = ['template', 'db', CHART, '--namespace=apps', `--set-json=${JSON.stringify(values)}`]
    return Object.fromEntries(
      loadAllYaml(helm(...args)).flatMap((each) => (each ? [[`${each.kind} ${each.metadata.name}`, each]] : [])),
    )
  }
  const podOf = (objects: ReturnType<typeof render>) => objects['StatefulSet db'].spec.template

  it('passes the linter, and has the version of Borealis', () => {
    helm('lint', '--strict', CHART, '--set=hosts=3,monitoring.enabled=true')
    assert.match(helm('show', 'chart', CHART), new RegExp(`^appVersion: ${ownVersion()}$`, 'm'))
  })

  it('has the names and values that the pods expect', () => {
    const clusters = [
      { name: 'none', readers: 0 },
      ...ENGINES.map(({ shortName }) => ({ name: shortName, engine: shortName })),
    ]
    const objects = render({ hosts: 3, clusters })
    const { metadata, spec } = podOf(objects)
    const release = configuredRelease(
      spec.containers[0].env.find(({ name }: { name: string }) => name === 'BOREALIS_KUBERNETES').value,
    )!
    assert.deepEqual(metadata.labels, labelsOf(release, 'host'))
    assert.equal(podAddress(release, 2), `db-2.${objects['StatefulSet db'].spec.serviceName}.apps.svc.cluster.local`)
    const values = parseValues(objects[`ConfigMap ${objectNames(release).values}`].data)
    assert.deepEqual([values.hosts, ...values.clusters.map(({ readers }) => readers)], [3, 0, undefined, undefined])
    assert.equal(objects['PodDisruptionBudget db'].spec.maxUnavailable, 1)
    assert.equal(spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution.length, 2)
  })

  it('restarts no pod for more hosts or clusters, and owns no Secret', () => {
    const [one, three] = [render({ hosts: 1 }), render({ hosts: 3, clusters: [{ name: 'shop' }] })]
    assert.deepEqual(podOf(one), podOf(three))
    assert.deepEqual(
      Object.keys(three).filter((name) => /^(?:Secret|Cluster)/.test(name)),
      [],
    )
  })

  it('admits only its hosts if the lists of clients are empty', () => {
    const { ingress } = render({ networkPolicy: { clients: [], apiClients: [] } })['NetworkPolicy db'].spec
    assert.equal(ingress.length, 1)
    // The client's models rename `from`.
    assert.deepEqual(ingress[0]._from[0].podSelector.matchLabels, podOf(render({ hosts: 1 })).metadata.labels)
  })

  it('has our alert rules', () => {
    const [rules] = loadAllYaml(readFileSync(join(CHART, '../../prometheus/alerts.yml'), 'utf8'))
    assert.deepEqual(render({ monitoring: { enabled: true } })['PrometheusRule db'].spec, rules)
  })

  it('rejects wrong values by name', () => {
    const cases = [
      [{ hosts: 2 }, /hosts/],
      [{ host: 3 }, /host/],
      [{ clusters: [{ name: 'Shop' }] }, /clusters\/0\/name/],
      [{ clusters: [{ name: 'shop', version: 17 }] }, /clusters\/0\/version/],
      [{ clusters: [{ name: 'shop' }, { name: 'shop' }] }, /shop is listed twice/],
      [{ backups: { bucket: 's3://a', existingClaim: 'b' } }, /only one of/],
    ] as const
    for (const [values, message] of cases)
      assert.throws(
        () => render(values),
        ({ stderr }: { stderr: string }) => message.test(stderr),
      )
  })
})
