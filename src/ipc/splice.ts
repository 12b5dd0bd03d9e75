/**
 * Copies bytes between two connections, in both directions. An end of stream is passed on, and when a connection closes after it,
 * the other one still sends what it has: the last bytes are often a server's reason for closing. The three functions differ
 * mainly in what follows when a connection breaks, that is, closes before its end of stream.
 *
 * Hot path: Node's streams move the bytes, and no code looks at them. With back pressure, a splice holds at most its streams' four
 * buffers, and only while one end is slow. Measured by the gateway's end-to-end test.
 */
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { resetConnection } from './tcp-options.ts'

/** Enough to drain the kernel's largest default send buffer, 4 MiB, at 1 Mbit/s. */
const FLUSH_MS_MAX = 60_000

/** Discards what still arrives, so that no sender blocks. @param msMax resets the connection after this time */
function closeAfterSending(stream: Duplex, msMax?: number): void {
  if (stream.destroyed) return
  const late = msMax && setTimeout(() => resetConnection(stream), msMax).unref()
  stream.once('close', () => clearTimeout(late))
  stream.unpipe().resume()
  if (stream.writableFinished) stream.destroy()
  else stream.once('finish', () => stream.destroy())
  if (stream.writable) stream.end()
}

function join(a: Duplex, b: Duplex, onBreak: (broken: Duplex, other: Duplex) => void, flushMsMax?: number): void {
  const isOpen = !a.destroyed && !b.destroyed
  const follow = (from: Duplex, to: Duplex): void => {
    from.on('error', () => from.destroy())
    if (!isOpen) resetConnection(from)
    else from.once('close', () => (from.readableEnded ? closeAfterSending(to, flushMsMax) : onBreak(from, to))).pipe(to)
  }
  follow(a, b)
  follow(b, a)
}

/**
 * Closes each connection at once when the other one breaks. The time for the last bytes is limited, as TCP keeps a connection to a
 * frozen process forever. The other two functions carry database sessions, whose clients may read nothing for hours.
 */
export const splice = (a: Duplex, b: Duplex): void => join(a, b, (_, other) => other.destroy(), FLUSH_MS_MAX)

/** Also passes resets on, so that both peers see what they would see on a direct TCP connection. */
export const spliceTcp = (a: Socket, b: Socket): void =>
  join(a, b, (broken, other) => (broken.errored ? resetConnection(other) : other.destroy()))

/**
 * Splices a local connection and one to another host. Losing that host resets the local connection. A local reset is passed on as
 * an end of stream, as it would discard the bytes that are still on their way.
 */
export const spliceToHost = (local: Socket, peer: Socket): void =>
  join(local, peer, (broken) => (broken === peer ? resetConnection(local) : closeAfterSending(peer)))
