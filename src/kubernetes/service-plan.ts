/**
 * Gives each endpoint a Service and a fixed port. A Service selects all hosts, and each host forwards the port to the endpoint's
 * instances. So a failover or a swap changes nothing in Kubernetes. Pure.
 */
import { isDeepStrictEqual } from 'node:util'
import { isLabel } from '../gateway/endpoint-name.ts'
import type { FixedPortRecord } from '../records/clusters/fixed-port-records.ts'
import { type Release, serviceNames } from './release.ts'

/** The range ends below the ephemeral ports of Linux. */
const FIRST_PORT = 20_000
const LAST_PORT = 29_999

export interface WantedService extends Pick<FixedPortRecord, 'cluster' | 'target'> {
  readonly name: string
  /** The port for clients. */
  readonly port: number
}

export interface ExistingService {
  readonly name: string
  /** Whether the controller has created it. */
  readonly isOwn: boolean
  readonly targetPorts: readonly number[]
}

export interface PlannedService extends WantedService {
  readonly fixedPort: FixedPortRecord
  /** `outdated`: the port leads to the right endpoint, but has other names or addresses. */
  readonly state: 'set' | 'outdated' | 'missing'
}

export interface ServicePlan {
  readonly services: readonly PlannedService[]
  /** The fixed ports of Services that are gone. */
  readonly unusedPorts: readonly number[]
  readonly problems: readonly string[]
}

export interface ServiceSituation {
  /** The earlier one gets a name that two want. */
  readonly wanted: readonly WantedService[]
  readonly existing: readonly ExistingService[]
  readonly ports: readonly FixedPortRecord[]
  /** Ports that hosts use for other purposes. */
  readonly reserved: ReadonlySet<number>
}

/** Returns the Service whose names a port has; undefined if the operator has set the port. */
function serviceOf(release: Release, { port, names }: FixedPortRecord): string | undefined {
  if (port < FIRST_PORT || port > LAST_PORT) return undefined
  return names.find((name) => serviceNames(release, name).every((each) => names.includes(each)))
}

/** The operator may have added names, such as that of a load balancer. */
function namesFor(release: Release, service: string, port: FixedPortRecord | undefined): string[] {
  const former: readonly string[] = serviceNames(release, (port && serviceOf(release, port)) ?? service)
  return [...serviceNames(release, service), ...(port?.names ?? []).filter((name) => !former.includes(name))]
}

export function planServices(release: Release, { wanted, existing, ports, reserved }: ServiceSituation): ServicePlan {
  const own = Map.groupBy(
    ports.filter((port) => serviceOf(release, port) !== undefined),
    ({ cluster }) => cluster,
  )
  const referenced = existing.flatMap(({ isOwn, targetPorts }) => (isOwn ? targetPorts : []))
  // The clients of a Service that outlasts its cluster must not reach another one.
  const targeted = existing.flatMap(({ targetPorts }) => targetPorts)
  const taken = new Set([...reserved, ...targeted, ...ports.flatMap(({ port, healthPort }) => [port, healthPort])])
  const names = new Set(existing.flatMap(({ name, isOwn }) => (isOwn ? [] : name)))
  const [services, problems]: [PlannedService[], string[]] = [[], []]
  let free = FIRST_PORT
  for (const service of wanted) {
    const { name, cluster, target } = service
    if (!isLabel(name) || names.has(name)) {
      problems.push(
        `there is no Service ${name}, as ${isLabel(name) ? 'another one has that name' : 'the name is too long'}`,
      )
      continue
    }
    names.add(name)
    const candidates = (own.get(cluster) ?? []).filter((each) => isDeepStrictEqual(each.target, target))
    const kept = candidates.find((each) => serviceOf(release, each) === name) ?? candidates[0]
    while (taken.has(free)) free++
    const fixedPort: FixedPortRecord = {
      ...{ port: kept?.port ?? free++, bind: 'all', healthPort: kept?.healthPort ?? null, cluster, target },
      names: namesFor(release, name, kept),
    }
    const isSet = kept?.bind === 'all' && serviceOf(release, kept) === name
    services.push({ ...service, fixedPort, state: isSet ? 'set' : kept === undefined ? 'missing' : 'outdated' })
  }
  const used = new Set([...referenced, ...services.map(({ fixedPort }) => fixedPort.port)])
  return {
    services,
    unusedPorts: [...own.values()].flat().flatMap(({ port }) => (used.has(port) ? [] : port)),
    problems,
  }
}
