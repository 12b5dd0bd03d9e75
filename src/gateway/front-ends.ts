/** All front ends of a gateway. */
import { engineNamed } from '../engine/engines.ts'
import { SerialQueue } from '../system/time/serial-queue.ts'
import { FrontEnd } from './front-end.ts'
import type { FrontEndReport, FrontEndSettings } from './front-end-messages.ts'
import { formatSocketAddress } from './socket-address.ts'

/** An instance that is renamed keeps its front end, and the clients that wait there. */
const keyOf = ({ engine, listen }: FrontEndSettings): string => `${engine} ${formatSocketAddress(listen)}`

export class FrontEnds {
  readonly #onChange: () => void
  readonly #frontEnds = new Map<string, FrontEnd>()
  /** Changes take effect in their order. */
  readonly #changes = new SerialQueue()

  /** @param onChange called when the control plane should get a report at once */
  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** Replaces all front ends. */
  configure(all: readonly FrontEndSettings[]): Promise<void> {
    return this.#changes.run(() => this.#apply(all))
  }

  async #apply(all: readonly FrontEndSettings[]): Promise<void> {
    const wanted = new Map(all.map((settings) => [keyOf(settings), settings]))
    // Removed ones first, because new ones may need their addresses.
    for (const [key, frontEnd] of this.#frontEnds) {
      if (wanted.has(key)) continue
      frontEnd.close()
      this.#frontEnds.delete(key)
    }
    for (const [key, settings] of wanted) {
      const known = this.#frontEnds.get(key)
      if (known !== undefined) known.configure(settings)
      else {
        const protocol = await engineNamed(settings.engine).pauseSupport()
        this.#frontEnds.set(key, new FrontEnd(settings, protocol, this.#onChange))
      }
    }
    this.#onChange()
  }

  report(): FrontEndReport[] {
    return [...this.#frontEnds.values()].flatMap((each) => each.report() ?? [])
  }
}
