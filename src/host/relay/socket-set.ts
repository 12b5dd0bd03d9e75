/** Connections that end together. A socket leaves the set when it closes. */
import type { Socket } from 'node:net'
import { resetConnection } from '../../ipc/tcp-options.ts'

export class SocketSet {
  readonly #sockets = new Set<Socket>()

  get isEmpty(): boolean {
    return this.#sockets.size === 0
  }

  add(socket: Socket): void {
    if (socket.destroyed) return
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
  }

  /** Writes to those sockets that have sent everything. */
  write(text: string): void {
    for (const socket of this.#sockets) if (socket.writable && socket.writableLength === 0) socket.write(text)
  }

  reset(): void {
    for (const socket of this.#sockets) resetConnection(socket)
  }
}
