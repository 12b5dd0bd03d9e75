/**
 * A minimal node for tests of the processes and threads around a storage node. Messages:
 *   ECHO      answered with ECHOED after the next commit, which writes one durable page
 *   RELAY     u8 length, address, payload: sends ECHO with the payload to that peer, and forwards the answer
 *   WORK      u32: number of background slices to run
 *   STATE     answered at once with JSON about the node
 *   FLOOD     u32: answered at once with that many bytes, type FLOOD
 *   FAIL      text: throws a broken invariant for 'Invariant', otherwise an ordinary error
 */
import { VolumeError } from '../../../src/protocol/errors.ts'
import type { CreateNode, NodeConfig, NodeDependencies, NodePort } from '../../../src/storage/context/node-port.ts'
import { alignedBuffer, DISK_ALIGNMENT } from '../../../src/storage/disk/aligned.ts'
import type { Disk, DiskFile } from '../../../src/storage/disk/disk.ts'

export const Echo = { ECHO: 1, ECHOED: 2, RELAY: 3, WORK: 4, STATE: 5, FLOOD: 6, FAIL: 7 } as const

export interface EchoState {
  ticks: number
  slices: number
  commits: number
  closed: number[]
  /** Longest time without a tick, in ms. */
  tickGapMs: number
}

class EchoNode implements NodePort {
  readonly incarnation: string
  readonly isResting = false
  readonly #env: NodeDependencies
  readonly #disk: Disk
  readonly #log: DiskFile
  readonly #page = alignedBuffer(DISK_ALIGNMENT)
  readonly #answers: { connection: number; message: Uint8Array[] }[] = []
  readonly #state: EchoState = { ticks: 0, slices: 0, commits: 0, closed: [], tickGapMs: 0 }
  #work = 0
  #asker = 0
  #tickedAt: number

  constructor(env: NodeDependencies, disk: Disk, config: NodeConfig) {
    this.incarnation = `${config.node} in ${config.zone}`
    this.#env = env
    this.#disk = disk
    this.#tickedAt = env.now()
    this.#log = disk.create('log')
    this.#log.allocate(1 << 20)
  }

  receive(connection: number, type: number, body: Uint8Array): void {
    const view = new DataView(body.buffer, body.byteOffset, body.byteLength)
    switch (type) {
      case Echo.ECHO:
        this.#answers.push({ connection, message: [Uint8Array.of(Echo.ECHOED), body.slice()] })
        break
      case Echo.ECHOED:
        this.#env.reply(this.#asker, [Uint8Array.of(Echo.ECHOED), body])
        break
      case Echo.RELAY: {
        const end = 1 + view.getUint8(0)
        this.#asker = connection
        this.#env.sendTo(Buffer.from(body.subarray(1, end)).toString(), [Uint8Array.of(Echo.ECHO), body.subarray(end)])
        break
      }
      case Echo.WORK:
        this.#work += view.getUint32(0, true)
        break
      case Echo.STATE:
        this.#env.reply(connection, [Uint8Array.of(Echo.STATE), Buffer.from(JSON.stringify(this.#state))])
        break
      case Echo.FLOOD:
        this.#env.reply(connection, [Uint8Array.of(Echo.FLOOD), new Uint8Array(view.getUint32(0, true))])
        break
      case Echo.FAIL: {
        const text = Buffer.from(body).toString()
        throw text === 'Invariant' ? new VolumeError('Invariant', 'requested by the test') : new Error(text)
      }
    }
  }

  connectionClosed(connection: number): void {
    this.#state.closed.push(connection)
  }

  commit(): void {
    this.#state.commits++
    if (this.#answers.length === 0) return
    this.#log.writeDurable(0, this.#page)
    for (const { connection, message } of this.#answers.splice(0)) this.#env.reply(connection, message)
  }

  background(): boolean {
    if (this.#work === 0) return false
    this.#work--
    this.#state.slices++
    const until = this.#env.now() + 0.5
    while (this.#env.now() < until);
    return this.#work > 0
  }

  tick(): void {
    const now = this.#env.now()
    this.#state.ticks++
    this.#state.tickGapMs = Math.max(this.#state.tickGapMs, now - this.#tickedAt)
    this.#tickedAt = now
  }

  close(): void {
    this.#log.close()
    this.#disk.create('closed').close()
  }
}

export const createStorageNode: CreateNode = (env, disk, config) => new EchoNode(env, disk, config)
