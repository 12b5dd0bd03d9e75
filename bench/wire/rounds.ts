/** Sends a message to all echo nodes (`test/support/storage/echo-node.ts`), and waits until enough have answered. */
import type { SocketTransport } from '../../src/volume/nodes/real-socket-transport.ts'
import { Echo } from '../../test/support/storage/echo-node.ts'

/** The number of answers that complete a round. */
const NEEDED = 4

/** Measures rounds. */
export class Rounds {
  readonly #transport: SocketTransport
  readonly #addresses: readonly string[]
  readonly #message: readonly Uint8Array[]
  readonly #answered: Map<string, number>
  readonly #startedAt: number[] = []
  #times: number[] = []
  #done = 0
  #until = 0
  #finished: () => void = () => {}

  constructor(transport: SocketTransport, addresses: readonly string[], messageBytes: number) {
    this.#transport = transport
    this.#message = [Uint8Array.of(Echo.ECHO), new Uint8Array(messageBytes - 1)]
    this.#addresses = addresses
    this.#answered = new Map(addresses.map((address) => [address, 0]))
    transport.onMessage((address) => this.#answer(address))
  }

  async run(outstanding: number, ms: number): Promise<number[]> {
    this.#times = []
    this.#until = performance.now() + ms
    const finished = new Promise<void>((resolve) => {
      this.#finished = resolve
    })
    for (let i = 0; i < outstanding; i++) this.#start()
    await finished
    return this.#times
  }

  #start(): void {
    this.#startedAt.push(performance.now())
    for (const address of this.#addresses) this.#transport.send(address, this.#message)
  }

  #answer(address: string): void {
    this.#answered.set(address, (this.#answered.get(address) ?? 0) + 1)
    const quorum = [...this.#answered.values()].sort((a, b) => b - a)[NEEDED - 1] ?? 0
    while (this.#done < quorum) {
      const now = performance.now()
      this.#times.push((now - (this.#startedAt[this.#done++] ?? now)) * 1000)
      if (now < this.#until) this.#start()
      else if (this.#done === this.#startedAt.length) this.#finished()
    }
  }
}
