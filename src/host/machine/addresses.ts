/** The addresses of this host: loopback addresses for instances and load balancers, and numbers for storage nodes. */
import { createServer } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { UserError } from '../../system/user-error.ts'

/**
 * Loopback addresses need no setup. Each instance has its own, so that all can use the engine's usual port. 127.20.0.0/17 is
 * enough for the quota of clusters, each with all its instances and endpoints.
 */
export const ADDRESSES: readonly string[] = Array.from(
  { length: 128 * 254 },
  (_, i) => `127.20.${Math.floor(i / 254)}.${(i % 254) + 1}`,
  // The DNS server has the first one.
).slice(1)

/** Storage nodes do not listen on any network: the address of a node is the name of its Unix socket. */
export const NODE_HOST = '127.0.0.1'

/** Tries to listen. @returns the system's message; null if it is possible */
export function listenProblem(address: string, port: number): Promise<string | null> {
  const server = createServer()
  return new Promise((resolve) => {
    server.once('error', ({ message }) => resolve(message))
    server.listen({ host: address, port, exclusive: true }, () => server.close(() => resolve(null)))
  })
}

export const isFree = async (address: string, port: number): Promise<boolean> =>
  (await listenProblem(address, port)) === null

const FREE_POLL_MS = 50

/** @returns whether the port became free in time */
export async function becomesFree(address: string, port: number, deadlineMs: number): Promise<boolean> {
  for (const end = performance.now() + deadlineMs; ; await pause(FREE_POLL_MS)) {
    if (await isFree(address, port)) return true
    if (performance.now() > end) return false
  }
}

const NODE_PORT_MIN = 10_000
const NODE_PORT_MAX = 65_535

/** An address for a new storage node, which keeps it for life, as other nodes know it by its address. No port is opened. */
export function newNodeAddress(taken: readonly string[]): string {
  for (;;) {
    const port = NODE_PORT_MIN + Math.floor(Math.random() * (NODE_PORT_MAX + 1 - NODE_PORT_MIN))
    const address = `${NODE_HOST}:${port}`
    if (!taken.includes(address)) return address
  }
}

const PORTS_TRIED = 100
/** A program that listens on a port at so many addresses listens at all addresses. */
const ADDRESSES_TRIED = 8

/**
 * @param port the one to try first; later ones are for machines where another program listens on it at all addresses
 * @param taken addresses that instances have, which may be down at the moment
 */
export async function freeEnginePort(port: number, taken: readonly string[]): Promise<number> {
  // At random: an address that looks free may be that of an instance of another region which is down at the moment.
  const start = Math.floor(Math.random() * ADDRESSES.length)
  const all = [...ADDRESSES.slice(start), ...ADDRESSES.slice(0, start)]
  const addresses = all.filter((address) => !taken.includes(address)).slice(0, ADDRESSES_TRIED)
  for (let tried = port; tried < port + PORTS_TRIED; tried++) {
    for (const address of addresses) if (await isFree(address, tried)) return tried
  }
  throw new UserError('no address is free for an instance: stop the program that listens on 127.20.0.0/17')
}
