/** A connection to a storage node on which tests can send any bytes. */
import type { Socket } from 'node:net'
import { connectLocally } from '../../../src/ipc/local-stream.ts'
import { defaultSockets, socketOf } from '../../../src/ipc/socket.ts'
import { decodeResult, encodeCall } from '../../../src/protocol/call-message.ts'
import { VolumeError } from '../../../src/protocol/errors.ts'
import { FrameDecoder, partsBytes, preamble, writeFrame } from '../../../src/protocol/framing.ts'
import { decodePage, MessageType } from '../../../src/protocol/message.ts'

const ANSWER_MS_MAX = 10_000

export interface RawMessage {
  readonly type: number
  readonly body: Uint8Array
}

export class RawConnection {
  readonly #socket: Socket
  readonly #decoder = new FrameDecoder()
  readonly #messages: RawMessage[] = []
  #wake: () => void = () => {}
  closed = false

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.on('data', (chunk: Buffer) => {
      // The decoder may reuse its buffer.
      this.#decoder.push(chunk)
      while (this.#decoder.next()) {
        this.#messages.push({ type: this.#decoder.type, body: this.#decoder.body.slice() })
      }
      this.#wake()
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      this.closed = true
      this.#wake()
    })
  }

  /** @param hello another preamble than the correct one */
  static async open(address: string, hello: Uint8Array = preamble()): Promise<RawConnection> {
    const socket = connectLocally(socketOf(defaultSockets(), address))
    const connection = new RawConnection(socket)
    socket.write(hello)
    return connection
  }

  /** Sends bytes unchanged. */
  write(bytes: Uint8Array): void {
    if (!this.closed) this.#socket.write(bytes)
  }

  /** Sends one message, which starts with its type. */
  send(...parts: Uint8Array[]): void {
    const bytes = partsBytes(parts)
    const frame = new Uint8Array(4 + bytes)
    writeFrame(frame, 0, parts, bytes)
    this.write(frame)
  }

  /** Returns the next message; undefined if the node closed the connection. */
  async next(): Promise<RawMessage | undefined> {
    const end = performance.now() + ANSWER_MS_MAX
    while (this.#messages.length === 0 && !this.closed) {
      const left = end - performance.now()
      if (left <= 0) throw new Error('the node did not answer or close the connection')
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, left)
        this.#wake = () => {
          clearTimeout(timer)
          resolve()
        }
      })
    }
    return this.#messages.shift()
  }

  /** The result of a call: its value or the code of its error; undefined if the connection was closed. */
  async call(method: string, argument: unknown): Promise<unknown> {
    this.send(...encodeCall(1, method, argument))
    const message = await this.next()
    if (message === undefined) return undefined
    if (message.type !== MessageType.RESULT) throw new Error(`a call was answered with type ${message.type}`)
    const { outcome } = decodeResult(message.body)
    return 'error' in outcome ? outcome.error.code : outcome.value
  }

  /** Returns the status of the next PAGE message. */
  async page(): Promise<string | undefined> {
    const message = await this.next()
    if (message === undefined) return undefined
    if (message.type !== MessageType.PAGE) throw new VolumeError('BadRequest', `type ${message.type}`)
    return decodePage(message.body).status
  }

  close(): void {
    this.#socket.destroy()
  }
}
