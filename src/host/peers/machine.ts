/** The machines of a region, and which of them serve a zone. Pure. */

export interface Machine {
  /** `host-2`. A name is never used again. */
  readonly name: string
  readonly zone: string
  /** The DNS name or IP address at which other machines reach it. */
  readonly address: string
  /** The port of its relay. Its member of etcd has the next two. */
  readonly port: number
  /** Whether it runs a manager and a member of etcd. */
  readonly isManager: boolean
  /** `draining`: it gets nothing new, and its instances and copies move to other machines. */
  readonly state: 'active' | 'draining'
}

export const PEER_PORT = 7400

/** The machine on which a region was created. Records that name no machine belong to it. */
export const FIRST_MACHINE = 'host-1'

/** The only machine of a region that has never had others. Nothing listens at its address. */
export const SINGLE_MACHINE: Machine = {
  name: FIRST_MACHINE,
  zone: 'a',
  address: '127.0.0.1',
  port: PEER_PORT,
  isManager: true,
  state: 'active',
}

export const etcdClientPort = ({ port }: Pick<Machine, 'port'>): number => port + 1
export const etcdPeerPort = ({ port }: Pick<Machine, 'port'>): number => port + 2

const httpsUrl = (address: string, port: number): string =>
  `https://${address.includes(':') ? `[${address}]` : address}:${port}`
export const etcdClientUrl = (machine: Machine): string => httpsUrl(machine.address, etcdClientPort(machine))
export const etcdPeerUrl = (machine: Machine): string => httpsUrl(machine.address, etcdPeerPort(machine))

/** The machines that get the instances and copies of a zone. A zone without a machine of its own uses the oldest one. */
export function machinesOfZone(machines: readonly Machine[], zone: string): readonly Machine[] {
  const active = machines.filter(({ state }) => state === 'active')
  const own = active.filter((each) => each.zone === zone)
  return own.length > 0 ? own : active.slice(0, 1)
}
