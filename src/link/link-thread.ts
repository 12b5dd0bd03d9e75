/** The region's end of the thread of its links. The thread runs only while there is a configuration. */

import { isDeepStrictEqual } from 'node:util'
import { Worker } from 'node:worker_threads'
import { Rpc } from '../ipc/rpc.ts'
import { within } from '../system/time/within.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import { LinkError } from './interface/link-error.ts'
import { addressText } from './interface/paired-region.ts'
import {
  LINK_ERRORS,
  type LinkConfiguration,
  type RegionMethods,
  type ThreadMethods,
  type ThreadSettings,
} from './thread-messages.ts'

/** A shipper may wait for storage that has stopped. */
const CLOSE_MS_MAX = 3000

interface Running {
  readonly worker: Worker
  readonly calls: Rpc<RegionMethods, ThreadMethods>
  applied?: LinkConfiguration | undefined
}

export class LinkThread {
  readonly #settings: ThreadSettings
  readonly #methods: RegionMethods
  readonly #say: (line: string) => void
  #running: Running | undefined

  constructor(settings: ThreadSettings, methods: RegionMethods, say: (line: string) => void) {
    this.#settings = settings
    this.#methods = methods
    this.#say = say
  }

  #start(): Running {
    const worker = new Worker(new URL('link-worker.ts', import.meta.url), { name: 'links', workerData: this.#settings })
    const calls = new Rpc<RegionMethods, ThreadMethods>(
      (message) => worker.postMessage(message),
      this.#methods,
      LINK_ERRORS,
    )
    worker.on('message', (message) => void calls.receive(message))
    worker.on('error', (error) => this.#say(`links to other regions: ${messageOf(error)}; they are being restarted`))
    worker.on('exit', () => {
      calls.end(new LinkError('NoAnswer', 'the links are being restarted'))
      if (this.#running?.worker === worker) this.#running = undefined
    })
    return { worker, calls }
  }

  /**
   * Starts the thread unless it runs. Call it regularly, and again only when it has resolved.
   * @throws UserError if the thread cannot listen, LinkError if it has ended
   */
  async configure(configuration: LinkConfiguration): Promise<void> {
    this.#running ??= this.#start()
    const running = this.#running
    if (isDeepStrictEqual(configuration, running.applied)) return
    running.applied = undefined
    const code = await running.calls.call('configure', configuration)
    if (code === null) running.applied = configuration
    else if (code === 'EADDRNOTAVAIL')
      throw new UserError(`${configuration.listen.address} is not an address of this host`)
    else throw new UserError(`${addressText(configuration.listen)} cannot be used (${code})`)
  }

  async stop(): Promise<void> {
    const running = this.#running
    if (running === undefined) return
    this.#running = undefined
    const closed = running.calls.call('close').catch(() => {})
    await within(CLOSE_MS_MAX, closed, { ref: false })
    await running.worker.terminate()
  }
}
