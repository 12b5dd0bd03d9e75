import { isIPv4, isIPv6, type Socket } from 'node:net'
import type { TcpAddress } from '../ipc/tcp-options.ts'
import { fields, integer, text } from '../system/text/json-fields.ts'

export type SocketAddress = TcpAddress

export const formatSocketAddress = ({ address, port }: SocketAddress): string =>
  `${address.includes(':') ? `[${address}]` : address}:${port}`

/** Reads what `formatSocketAddress` writes. @returns undefined for any other text */
export function parseAddressAndPort(text: string): SocketAddress | undefined {
  const [, four = '', six = '', digits] = /^(?:([\d.]+)|\[([\da-f:]+)\]):(\d{1,5})$/i.exec(text) ?? []
  const port = Number(digits)
  return (isIPv4(four) || isIPv6(six)) && port > 0 && port < 65_536 ? { address: four + six, port } : undefined
}

/** Returns a client's address without the marks of mapped IPv4 addresses and of interfaces. */
export const clientAddress = ({ remoteAddress }: Socket): string | undefined =>
  remoteAddress?.replace(/^::ffff:|%.*/g, '')

export const isSameAddress = (a: SocketAddress, b: SocketAddress): boolean =>
  a.address === b.address && a.port === b.port

export const PORT_MAX = 65_535

/** @throws SystemError `InvalidField` */
export function parseSocketAddress(value: unknown, path: string): SocketAddress {
  const { address, port } = fields(value, path, ['address', 'port'])
  return { address: text(address, `${path}.address`), port: integer(port, `${path}.port`, 1, PORT_MAX) }
}
