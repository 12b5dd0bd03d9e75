/**
 * Gives each endpoint a Service and a fixed port. A Service selects all hosts, and each host forwards the port to the endpoint's
 * instances. So a failover or a swap changes nothing in Kubernetes. Pure.
 */
import { isDeepStrictEqual } from 'node:util'
import { isLabel } from '../gateway/endpoint-name.ts'
import type { FixedPortRecord } from '../records/clusters/fixed-port-records.ts'
import { type Release, serviceNames } from './release.ts'

/** The NetworkPolicy opens 10,000 ports from here, which end below the ephemeral ports of Linux. */
const FIRST_PORT = 20_000

export interface WantedService extends Pick<FixedPortRecord, 'cluster' | 'target'> {
  readonly name: string
  /** The name of the cluster or proxy. */
  readonly owner: string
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
  /** Whether the region has that port already. */
  readonly isSet: boolean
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

export function planServices(release: Release, { wanted, existing, ports, reserved }: ServiceSituation): ServicePlan {
  const own = Map.groupBy(
    ports.filter((port) => port.service !== undefined),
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
    const { name, owner, cluster, target } = service
    if (!isLabel(name) || names.has(name)) {
      problems.push(
        `there is no Service ${name}, as ${isLabel(name) ? 'another one has that name' : 'the name is too long'}`,
      )
      continue
    }
    names.add(name)
    const kept = own
      .get(cluster)
      ?.find((each) => isDeepStrictEqual(each.target, target) && each.service?.names[0] === name)
    while (taken.has(free)) free++
    const dnsNames = serviceNames(release, name)
    const fixedPort: FixedPortRecord = kept ?? {
      ...{ port: free++, bind: 'all', healthPort: null, cluster, target, names: dnsNames },
      service: { owner, names: dnsNames },
    }
    services.push({ ...service, fixedPort, isSet: kept !== undefined })
  }
  const used = new Set([...referenced, ...services.map(({ fixedPort }) => fixedPort.port)])
  return {
    services,
    unusedPorts: [...own.values()].flat().flatMap(({ port }) => (used.has(port) ? [] : port)),
    problems,
  }
}
