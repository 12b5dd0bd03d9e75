/**
 * Copies bytes between two connections, in both directions. An end of stream is passed on, and when a connection closes after it,
 * the other one still sends what it has: the last bytes are often a server's reason for closing. The three functions differ only
 * in what follows when a connection breaks, that is, closes before its end of stream.
 *
 * Hot path: Node's streams move the bytes, and no code looks at them. With back pressure, a splice holds at most its streams' four
 * buffers, and only while one end is slow. Measured by the gateway's end-to-end test.
 */
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { resetConnection } from './tcp-options.ts'

/** Discards what still arrives, so that no sender blocks. */
function closeAfterSending(stream: Duplex): void {
  if (stream.destroyed) return
  stream.unpipe().resume()
  if (stream.writableFinished) stream.destroy()
  else stream.once('finish', () => stream.destroy())
  if (stream.writable) stream.end()
}

function join(a: Duplex, b: Duplex, onBreak: (broken: Duplex, other: Duplex) => void): void {
  const isOpen = !a.destroyed && !b.destroyed
  const follow = (from: Duplex, to: Duplex): void => {
    from.on('error', () => from.destroy())
    if (!isOpen) resetConnection(from)
    else from.once('close', () => (from.readableEnded ? closeAfterSending(to) : onBreak(from, to))).pipe(to)
  }
  follow(a, b)
  follow(b, a)
}

/** Closes each connection at once when the other one breaks. */
export const splice = (a: Duplex, b: Duplex): void => join(a, b, (_, other) => other.destroy())

/** Also passes resets on, so that both peers see what they would see on a direct TCP connection. */
export const spliceTcp = (a: Socket, b: Socket): void =>
  join(a, b, (broken, other) => (broken.errored ? resetConnection(other) : other.destroy()))

/**
 * Splices a local connection and one to another host. Losing that host resets the local connection. A local reset is passed on as
 * an end of stream, as it would discard the bytes that are still on their way.
 */
export const spliceToHost = (local: Socket, peer: Socket): void =>
  join(local, peer, (broken) => (broken === peer ? resetConnection(local) : closeAfterSending(peer)))
