/** Keeps the Services and Secrets by which applications reach clusters and proxies. */
import { isDeepStrictEqual } from 'node:util'
import type { V1ObjectMeta, V1Secret, V1Service } from '@kubernetes/client-node'
import { engineNamed } from '../engine/engines.ts'
import type { Owned } from '../records/accounts/owner.ts'
import { type ClusterRecord, isDsql } from '../records/clusters/cluster-records.ts'
import type { ControlStore } from '../records/clusters/control-store.ts'
import { fixedPorts } from '../records/clusters/fixed-port-records.ts'
import { DEFAULT_NAME } from '../records/proxies/proxy-records.ts'
import { areSecretsLocked } from '../records/sealing/secret-texts.ts'
import { appSecret, appSecretName, readerService, writerService } from './app-secret.ts'
import type { ControlledRegion } from './controlled-region.ts'
import { type NamespaceClient, secretData } from './namespace-client.ts'
import { labelsOf, type Release } from './release.ts'
import { type PlannedService, planServices, type WantedService } from './service-plan.ts'

/** One pass of the controller. */
export interface Pass {
  readonly release: Release
  readonly client: NamespaceClient
  readonly region: ControlledRegion
  /** The metadata of new objects. */
  readonly metadata: V1ObjectMeta
  /** Runs a step whose failure is reported, and must not hold up the others. @returns whether it has succeeded */
  attempt(what: string, step: () => Promise<unknown>): Promise<boolean>
  report(problem: string): void
}

/** Names are unique in a region, so another account could otherwise take the place of an application's database. */
const isServed = ({ account }: Owned): boolean => account === undefined

const servedClusters = (store: ControlStore): ClusterRecord[] =>
  store
    .clusters()
    .filter((each) => isServed(each) && !each.isTemporary && each.witnessOf === undefined && each.stage !== 'deleting')

function wantedServices(store: ControlStore): WantedService[] {
  const ofClusters = servedClusters(store).flatMap((each): WantedService[] => {
    const shared = { owner: each.name, cluster: each.resourceId, port: engineNamed(each.engine).defaultPort }
    const writer = { ...shared, name: writerService(each), target: { type: 'writer' } } as const
    return isDsql(each) ? [writer] : [writer, { ...shared, name: readerService(each), target: { type: 'reader' } }]
  })
  const ofProxies = store
    .proxies()
    .filter(isServed)
    .flatMap((proxy) => proxy.endpoints.map((endpoint) => ({ proxy, endpoint })))
    .toSorted((a, b) => a.endpoint.createdMs - b.endpoint.createdMs)
    .map(
      ({ proxy, endpoint: { name, resourceId } }): WantedService => ({
        name: name === DEFAULT_NAME ? `${proxy.name}-proxy` : `${proxy.name}-${name}-proxy`,
        port: engineNamed(proxy.engine).defaultPort,
        owner: proxy.name,
        cluster: proxy.resourceId,
        target: { type: 'proxy', resourceId },
      }),
    )
  return [...ofClusters, ...ofProxies]
}

const nameOf = ({ metadata }: V1Service | V1Secret): string => metadata?.name ?? ''

/** Keeps what the operator has changed, such as the type of the Service. */
async function writeService({ client, release, metadata }: Pass, planned: PlannedService, now: V1Service | undefined) {
  const [first, ...others] = now?.spec?.ports ?? []
  const ports = { port: planned.port, targetPort: planned.fixedPort.port }
  const selector = labelsOf(release, 'host')
  const isCurrent = first?.port === ports.port && first.targetPort === ports.targetPort
  if (isCurrent && isDeepStrictEqual({ ...now?.spec?.selector }, selector)) return
  const spec = {
    ...now?.spec,
    selector,
    ports: [{ name: 'sql', ...first, ...ports }, ...others],
  }
  await client.write('Service', planned.name, { metadata: now?.metadata ?? metadata, spec })
}

/** @returns the names of the Services that lead to their endpoints */
async function keepServices(pass: Pass): Promise<Set<string>> {
  const { release, client, region, attempt } = pass
  const labels = Object.entries(labelsOf(release, 'connection'))
  const isOwn = ({ metadata }: V1Service) => labels.every(([name, value]) => metadata?.labels?.[name] === value)
  const listed = new Map((await client.list('Service')).map((each) => [nameOf(each), each]))
  const { services, unusedPorts, problems } = planServices(release, {
    wanted: wantedServices(region.store),
    existing: [...listed].map(([name, each]) => ({
      name,
      isOwn: isOwn(each),
      targetPorts: (each.spec?.ports ?? []).map(({ targetPort }) => Number(targetPort)),
    })),
    ports: fixedPorts(region.store),
    reserved: new Set(region.store.clusters().flatMap(({ settings, pending }) => [settings.port, pending.port ?? 0])),
  })
  for (const problem of problems) pass.report(problem)
  const withPort = new Set<string>()
  const working = new Set<string>()
  for (const planned of services) {
    const { name, isSet, fixedPort } = planned
    if (!isSet && !(await attempt(`Service ${name}`, () => region.setPort(fixedPort)))) continue
    withPort.add(name)
    if (await attempt(`Service ${name}`, () => writeService(pass, planned, listed.get(name)))) working.add(name)
  }
  for (const [name, service] of listed)
    if (isOwn(service) && !withPort.has(name)) await attempt(`Service ${name}`, () => client.delete('Service', name))
  for (const port of unusedPorts) await attempt(`port ${port}`, () => region.removePort(port))
  return working
}

/** A Secret appears when its cluster accepts connections, so a pod that needs it starts only then. */
async function keepSecrets(pass: Pass, services: ReadonlySet<string>): Promise<void> {
  const { release, client, region, metadata, attempt } = pass
  const listed = new Map(
    (await client.list('Secret', labelsOf(release, 'connection'))).map((each) => [nameOf(each), each]),
  )
  if (areSecretsLocked(region.store.database)) return pass.report('Secrets are not updated without the root key')
  for (const cluster of servedClusters(region.store)) {
    const name = appSecretName(cluster)
    const now = listed.get(name)
    listed.delete(name)
    if (now === undefined && !(services.has(writerService(cluster)) && region.hasAvailableInstance(cluster))) {
      const problem = region.startProblem(cluster)
      if (problem !== undefined) pass.report(`cluster ${cluster.name} does not start: ${problem}`)
      continue
    }
    const data = secretData(appSecret(release, cluster, region.authorities()))
    if (isDeepStrictEqual(data, { ...now?.data })) continue
    await attempt(`Secret ${name}`, () => client.write('Secret', name, { metadata: now?.metadata ?? metadata, data }))
  }
  for (const name of listed.keys()) await attempt(`Secret ${name}`, () => client.delete('Secret', name))
}

export const keepConnections = async (pass: Pass): Promise<void> => keepSecrets(pass, await keepServices(pass))
