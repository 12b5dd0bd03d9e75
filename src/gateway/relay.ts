/**
 * Relays bytes between two connections, in both directions.
 *
 * Hot path: Node's streams move the bytes, and no code looks at them. Back pressure works as between two sockets, so a relay
 * holds at most what fits into its four buffers, and only while one end is slow. Measured in
 * `test/e2e/proxy/gateway.test.ts`.
 */
import type { Socket, TcpNetConnectOpts } from 'node:net'

/** The options of both sockets of a relay. */
export const SOCKET_OPTIONS = {
  // Each direction is closed separately.
  allowHalfOpen: true,
  // Queries and results are small, and the other side waits for them.
  noDelay: true,
  // Detects peers whose machine is gone: Node sends ten more probes, one each second.
  keepAlive: true,
  keepAliveInitialDelay: 10_000,
} as const satisfies Partial<TcpNetConnectOpts>

/** Ends `to` in the way that `from` ended: by FIN, by a reset, or by closing it. */
function follow(from: Socket, to: Socket): void {
  // This also ends `to` after `from` has ended.
  from.pipe(to)
  from.once('close', (hadError) => {
    if (hadError) to.resetAndDestroy()
    else if (!(from.readableEnded && from.writableFinished)) to.destroy()
  })
}

/** Both sockets must have `error` listeners, and nothing may have been read from them. */
export function relay(client: Socket, member: Socket): void {
  follow(client, member)
  follow(member, client)
}
