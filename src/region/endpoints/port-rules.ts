/** Decides whether a fixed port may be set. Pure. */
import { isIP, SocketAddress } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { isLabel, NAME_CHARS_MAX } from '../../gateway/endpoint-name.ts'
import { openedPorts } from '../../gateway/fixed-port.ts'
import { etcdClientPort, etcdPeerPort, type Machine } from '../../host/peers/machine.ts'
import type { FixedPortRecord } from '../../records/clusters/fixed-port-records.ts'
import { FIXED_PORT_NAMES_MAX, FIXED_PORTS_MAX } from '../../records/quotas.ts'
import { replicationName } from '../../system/crypto/certificates.ts'

export interface PortSurroundings {
  readonly ports: readonly FixedPortRecord[]
  /** The ports that clusters have or will get, each with the name of its cluster. */
  readonly clusterPorts: ReadonlyMap<number, string>
  /** Empty on a single machine. */
  readonly machines: readonly Pick<Machine, 'name' | 'port'>[]
  /** The domain of endpoint names. */
  readonly domain: string
}

/** Returns the form in which certificates and tokens are compared. */
export function canonicalName(text: string): string {
  const name = text.trim().toLowerCase()
  const isAddress = isIP(name) === 6 && !name.includes('%')
  return isAddress ? new SocketAddress({ address: name, family: 'ipv6' }).address : name.replace(/\.$/, '')
}

/** A certificate with a name that the region uses itself would let a cluster pose as another one, or as the login server. */
function nameProblem(name: string, domain: string): string | undefined {
  const labels = name.split('.')
  const isDnsName = name.length <= NAME_CHARS_MAX && labels.every(isLabel) && !/^\d+$/.test(labels.at(-1) ?? '')
  if (!isDnsName && (isIP(name) === 0 || name.includes('%')))
    return `${JSON.stringify(name)} must be a DNS name without wildcards, or an IP address`
  const isReserved = isDnsName
    ? [`.${domain}`, replicationName('')].some((suffix) => `.${name}`.endsWith(suffix))
    : /^(?:127\.|0\.|::1?$|::ffff:)/.test(name)
  return isReserved ? `the region uses ${name} itself: give the name or address of the load balancer` : undefined
}

function conflict(wanted: FixedPortRecord, other: FixedPortRecord): string | undefined {
  const { port, healthPort, bind } = wanted
  if (other.port === port) {
    const isSame = other.cluster === wanted.cluster && isDeepStrictEqual(other.target, wanted.target)
    return isSame ? undefined : `it leads to another endpoint: run borealis port remove ${port} first`
  }
  if (other.healthPort === port) return `it is the health port of port ${other.port}`
  if (other.port === healthPort) return `its health port ${healthPort} is a fixed port`
  if (healthPort !== null && other.healthPort === healthPort && other.bind !== bind)
    return `port ${other.port} has the same health port with --bind ${other.bind}: use that, or another health port`
  return undefined
}

function reservation(port: number, { bind }: FixedPortRecord, around: PortSurroundings): string | undefined {
  const machine = around.machines.find((each) => [each.port, etcdClientPort(each), etcdPeerPort(each)].includes(port))
  if (machine !== undefined) return `${machine.name} needs port ${port} for its relay or for etcd`
  const cluster = bind === 'all' ? around.clusterPorts.get(port) : undefined
  return cluster && `cluster ${cluster} uses port ${port} at its own addresses, which --bind all includes`
}

/** @returns undefined if it may be set */
export function portProblem(wanted: FixedPortRecord, around: PortSurroundings): string | undefined {
  const { port, healthPort, bind, names } = wanted
  if (port === healthPort) return 'the health port must be another port'
  if (bind === 'host' && around.machines.length === 0) return 'a single host has no fixed address: use --bind all'
  if (names.length > FIXED_PORT_NAMES_MAX) return `a port can have at most ${FIXED_PORT_NAMES_MAX} names`
  if (around.ports.filter((each) => each.port !== port).length >= FIXED_PORTS_MAX)
    return `a region can have at most ${FIXED_PORTS_MAX} fixed ports`
  return [
    ...names.map((name) => nameProblem(name, around.domain)),
    ...around.ports.map((other) => conflict(wanted, other)),
    ...openedPorts(wanted).map((each) => reservation(each, wanted, around)),
  ].find((problem) => problem !== undefined)
}
