/** Reads and changes the kernel's IPv4 routing through rtnetlink(7), as containers and small systems have no `ip`. */
import { addressBytes } from '../crypto/der.ts'
import { errno, errorName, libc, NativeBytes } from '../libc.ts'
import { SystemError } from '../system-error.ts'

/** The table that the kernel consults first. It also answers ARP requests for the addresses in it. */
export const LOCAL_TABLE = 255

const AF_INET = 2
const AF_NETLINK = 16
/** SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC. The kernel has answered when `send` returns. */
const RAW = 3 | 0o4000 | 0o2000000
const NLM_F = { request: 1, acknowledge: 4, exclusive: 0x200, create: 0x400 }
const RTM = { newRoute: 24, deleteRoute: 25, getRoute: 26, newRule: 32, deleteRule: 33 }
/** Routes and rules have the same numbers for these attributes. */
const ATTRIBUTE = { destination: 1, source: 2, device: 4, table: 15, ruleProtocol: 21 }
const RTN_LOCAL = 2
const RT_SCOPE_HOST = 254
const FR_ACT_TO_TBL = 1
/** `ip` marks what it adds with another protocol, so the routes and rules of an administrator are never deleted here. */
const RTPROT_STATIC = 4
const LOOPBACK_INDEX = 1
/** Offsets in a message: `nlmsghdr`, then `rtmsg` or `fib_rule_hdr`, or an error number. */
const AT = { type: 4, flags: 6, header: 16, routeType: 23, attributes: 28 }

type Attribute = readonly [type: number, value: Iterable<number>]

const message = new NativeBytes(64)
const integerBytes = (value: number): Uint8Array => new Uint8Array(Uint32Array.of(value).buffer)

/** Leaves the beginning of the answer in `message`. @returns an error number if there is none */
function exchange(type: number, flags: number, header: readonly number[], attributes: readonly Attribute[]): number {
  const { bytes, view, address } = message
  bytes.fill(0)
  bytes.set(header, AT.header)
  let length = AT.attributes
  for (const [kind, [...value]] of attributes) {
    bytes.set([4 + value.length, 0, kind, 0, ...value], length)
    length += 8
  }
  view.setUint32(0, length, true)
  view.setUint16(AT.type, type, true)
  view.setUint16(AT.flags, NLM_F.request | flags, true)
  const fd = libc.socket(AF_NETLINK, RAW, 0)
  if (fd < 0) return errno()
  const isAnswered =
    libc.send(fd, address, BigInt(length), 0) > 0 && libc.recv(fd, address, BigInt(bytes.length), 0) > 0
  const error = isAnswered ? 0 : errno()
  libc.close(fd)
  return error
}

/** Asks the kernel what `ip route get TO from FROM` asks. */
export function isDeliveredLocally(from: string, to: string): boolean {
  const addresses: Attribute[] = [
    [ATTRIBUTE.destination, addressBytes(to)],
    [ATTRIBUTE.source, addressBytes(from)],
  ]
  if (exchange(RTM.getRoute, 0, [AF_INET, 32, 32], addresses) !== 0) return false
  return message.view.getUint16(AT.type, true) === RTM.newRoute && message.bytes[AT.routeType] === RTN_LOCAL
}

/** Adding what exists and deleting what does not are no errors. @throws SystemError `Unreachable` */
function change(type: number, isAdded: boolean, header: readonly number[], attributes: readonly Attribute[]): void {
  const flags = NLM_F.acknowledge | (isAdded ? NLM_F.create | NLM_F.exclusive : 0)
  const error = exchange(type, flags, header, attributes) || -message.view.getInt32(AT.header, true)
  if (error === 0 || (isAdded ? ['EEXIST'] : ['ESRCH', 'ENOENT']).includes(errorName(error))) return
  throw new SystemError('Unreachable', `the kernel refuses to change its routing: ${errorName(error)}`)
}

function parseRange(range: string): readonly [address: Buffer, prefix: number] {
  const [address = '', prefix] = range.split('/')
  return [addressBytes(address), Number(prefix)]
}

/** Adds or deletes `local RANGE dev lo table TABLE`. @throws SystemError `Unreachable`, with EPERM without CAP_NET_ADMIN */
export function setLocalRoute(range: string, table: number, isWanted: boolean): void {
  const [address, prefix] = parseRange(range)
  const header = [AF_INET, prefix, 0, 0, 0, RTPROT_STATIC, RT_SCOPE_HOST, RTN_LOCAL]
  change(isWanted ? RTM.newRoute : RTM.deleteRoute, isWanted, header, [
    [ATTRIBUTE.destination, address],
    [ATTRIBUTE.device, integerBytes(LOOPBACK_INDEX)],
    [ATTRIBUTE.table, integerBytes(table)],
  ])
}

/** Adds or deletes the rule `from RANGE table TABLE`. The kernel allows the same rule twice. @see setLocalRoute */
export function setSourceRule(range: string, table: number, isWanted: boolean): void {
  const [address, prefix] = parseRange(range)
  const header = [AF_INET, 0, prefix, 0, 0, 0, 0, FR_ACT_TO_TBL]
  change(isWanted ? RTM.newRule : RTM.deleteRule, isWanted, header, [
    [ATTRIBUTE.source, address],
    [ATTRIBUTE.table, integerBytes(table)],
    [ATTRIBUTE.ruleProtocol, [RTPROT_STATIC]],
  ])
}
