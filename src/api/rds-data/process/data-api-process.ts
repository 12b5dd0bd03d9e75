/** Runs the process of the Data API (`data-api-main.ts`) from its first call on, and again after it has ended. */
import { join } from 'node:path'
import { type Child, startChild } from '../../../ipc/child.ts'
import type { DatabaseAccess } from '../../calls/database-access.ts'
import type { RestInput } from '../../protocols/rest-json-input.ts'
import type { OperationShape } from '../../query/shapes.ts'
import { CallAdmission } from './call-admission.ts'
import { HEAP_MIB, RESPONSE_LIMITS, type ResponseLimits } from './limits.ts'
import {
  type CallTarget,
  fromRefusal,
  type Grant,
  type ProcessMessage,
  type RegionMessage,
  serviceUnavailable,
  unknownOutcome,
} from './messages.ts'

const PROGRAM = join(import.meta.dirname, 'data-api-main.ts')

export interface DataApiCall {
  readonly operation: string
  readonly input: RestInput
  readonly account: string
  /** The number of values in the input. */
  readonly values: number
  /** Cancels the statement. */
  readonly cancelled: AbortSignal
  /** Decides about the call; if it throws, the call fails with that error. */
  grant(target: CallTarget): Promise<Grant>
}

interface Call {
  readonly response: PromiseWithResolvers<Uint8Array>
  readonly grant: DataApiCall['grant']
  /** Frees what the request counts for, once the process has dropped it. */
  readonly release: () => void
  /** `granted`: a statement may have been sent. `abandoned`: the caller was told that no response has come. */
  state: 'parsing' | 'granted' | 'abandoned'
}

interface Running {
  readonly child: Child<RegionMessage>
  readonly calls: Map<number, Call>
  /** Kills the process unless it sends a message. */
  watchdog?: NodeJS.Timeout | undefined
}

export class DataApiProcess {
  readonly #place: Pick<DatabaseAccess, 'logFile' | 'stopped'>
  readonly #shapes: ReadonlyMap<string, OperationShape>
  readonly #limits: ResponseLimits
  readonly #admission = new CallAdmission()
  #running: Running | undefined
  #nextId = 1

  constructor(
    place: Pick<DatabaseAccess, 'logFile' | 'stopped'>,
    shapes: ReadonlyMap<string, OperationShape>,
    limits = RESPONSE_LIMITS,
  ) {
    this.#place = place
    this.#shapes = shapes
    this.#limits = limits
    // Its sessions end with it, and the servers roll their transactions back.
    place.stopped.addEventListener('abort', () => this.#running?.child.kill())
  }

  /** @returns the body of the response @throws ApiError */
  async run({ operation, input, account, values, cancelled, grant }: DataApiCall): Promise<Uint8Array> {
    const release = await this.#admission.admit(account, input.body.length, values)
    let running: Running
    try {
      if (this.#place.stopped.aborted) throw serviceUnavailable('The region is stopping.')
      running = this.#running ??= this.#start()
    } catch (error) {
      release()
      throw error
    }
    const id = this.#nextId++
    const call: Call = { response: Promise.withResolvers(), grant, release, state: 'parsing' }
    running.calls.set(id, call)
    running.child.send({ is: 'call', id, operation, input })
    cancelled.addEventListener('abort', () => running.child.send({ is: 'cancel', id }))
    const late = setTimeout(() => this.#abandon(running, id, call), this.#limits.responseMs)
    return call.response.promise.finally(() => clearTimeout(late))
  }

  /** Fails one call. The process has the transactions of all accounts, so it is only killed if it responds to nothing. */
  #abandon(running: Running, id: number, call: Call): void {
    const { child } = running
    fail(call, 'The call has taken too long.')
    child.send({ is: 'cancel', id })
    child.send({ is: 'ping' })
    running.watchdog ??= setTimeout(() => child.kill(), this.#limits.pingMs).unref()
  }

  #start(): Running {
    const log = this.#place.logFile
    // The drivers would take users, options and certificates from variables.
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => /^(?:BOREALIS_|NODE_COMPILE)/.test(name)),
    )
    const child = startChild<RegionMessage, ProcessMessage>({
      // The last argument only shows in `ps` which region the process belongs to.
      args: [`--max-old-space-size=${HEAP_MIB}`, PROGRAM, log],
      env,
      log,
      serialization: 'advanced',
      onMessage: (message) => void this.#receive(running, message),
    })
    const running: Running = { child, calls: new Map() }
    void child.exited.then(() => this.#failCalls(running))
    child.send({ is: 'shapes', shapes: this.#shapes })
    return running
  }

  async #receive(running: Running, message: ProcessMessage): Promise<void> {
    clearTimeout(running.watchdog)
    running.watchdog = undefined
    if (message.is === 'pong') return
    const { id } = message
    const call = running.calls.get(id)
    if (call === undefined) return
    if (message.is === 'question')
      return running.child.send({ is: 'grant', id, grant: await decide(call, message.target) })
    if (message.is === 'response') call.response.resolve(message.body)
    if (message.is === 'refusal') call.response.reject(fromRefusal(message.refusal))
    if (message.is === 'refusal' && message.continues) return
    running.calls.delete(id)
    call.release()
  }

  #failCalls(running: Running): void {
    if (this.#running === running) this.#running = undefined
    const reason = this.#place.stopped.aborted ? 'The region is stopping.' : 'The process of the Data API has ended.'
    for (const call of running.calls.values()) {
      fail(call, reason)
      call.release()
    }
    running.calls.clear()
  }
}

function fail(call: Call, reason: string): void {
  call.response.reject(call.state === 'granted' ? unknownOutcome(reason) : serviceUnavailable(reason))
  call.state = 'abandoned'
}

/** @returns null if the call must not run */
async function decide(call: Call, target: CallTarget): Promise<Grant | null> {
  try {
    const grant = call.state === 'abandoned' ? null : await call.grant(target)
    // Its caller may be retrying it.
    if (call.state === 'abandoned') return null
    call.state = 'granted'
    return grant
  } catch (error) {
    call.response.reject(error)
    return null
  }
}
