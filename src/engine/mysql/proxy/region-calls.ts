/** Requests of the proxy to the region, which has access to S3. They travel with the reports of the instance (`sql-request.ts`). */

import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { below, listNames, removeEntry, statEntry } from '../../../system/files/confined-files.ts'
import { globalStatusFile } from '../../files/global-status-file.ts'
import { topologyFile } from '../../files/topology-file.ts'
import type { RequestedFault } from '../../interface/fault-request.ts'
import type { Service, SqlAnswer } from '../../interface/sql-request.ts'

/** The region renews a file while it works on a request (`src/host/transfers/transfer-file.ts`). */
const WORKING = '.working'
const CHECK_MS = 5000
const SILENT_MS_MAX = 30_000
const FAULT_MS_MAX = 10_000

/** The supervisor writes these, under other names at first. */
const STATUS_FILES = [topologyFile(''), globalStatusFile('')]

export interface CausedFault {
  readonly id: string
  readonly fault: RequestedFault
}

export interface ServiceCall {
  readonly id: string
  readonly service: Service
  readonly arguments: object
}

export class RegionCalls {
  readonly #folder: string
  readonly #send: (call: ServiceCall | CausedFault) => void
  readonly #end: (id: string) => void
  /** Names of files that are in use. */
  readonly #files = new Set<string>()
  readonly #waiting = new Map<string, (answer: SqlAnswer) => void>()

  /**
   * @param folder with the data of calls @param send passes a call on to the supervisor @param end tells it that nothing waits for
   * the answer any more
   */
  constructor(folder: string, send: (call: ServiceCall | CausedFault) => void, end: (id: string) => void) {
    this.#folder = folder
    this.#send = send
    this.#end = end
  }

  /** @returns the id of a call, whose file has the same name */
  newFile(): string {
    const id = randomUUID()
    this.#files.add(id)
    return id
  }

  async removeFile(id: string): Promise<void> {
    await removeEntry(below(this.#folder, id))
    this.#files.delete(id)
  }

  /** The file with the data of a call. */
  path(id: string): string {
    return join(this.#folder, id)
  }

  /**
   * Removes what a killed proxy has left, and what users have written there with the privilege FILE.
   * @param keptMs files that were written within this time stay, as statements may still write them
   */
  async removeLeftFiles(keptMs: number): Promise<void> {
    for (const name of await listNames(below(this.#folder))) {
      if (STATUS_FILES.some((file) => name.startsWith(file)) || this.#files.has(name.replace(WORKING, ''))) continue
      const path = below(this.#folder, name)
      const mtimeMs = (await statEntry(path))?.mtimeMs ?? Date.now()
      if (Date.now() - mtimeMs >= keptMs) await removeEntry(path)
    }
  }

  answer(id: string, answer: SqlAnswer): void {
    this.#waiting.get(id)?.(answer)
  }

  /** Resolves when the fault is active. After a crash of the instance, this process does not exist any more. @throws Error */
  async cause(fault: RequestedFault): Promise<void> {
    const id = randomUUID()
    const { promise, resolve } = Promise.withResolvers<SqlAnswer>()
    this.#waiting.set(id, resolve)
    const late = setTimeout(() => resolve({ problem: 'the region does not answer' }), FAULT_MS_MAX)
    try {
      this.#send({ id, fault })
      const { problem } = await promise
      if (problem !== null) throw new Error(problem)
    } finally {
      clearTimeout(late)
      this.#waiting.delete(id)
      this.#end(id)
    }
  }

  /** @returns the result as JSON @throws Error with the reason for a user */
  async call(service: Service, args: object, id: string = randomUUID()): Promise<string> {
    const working = below(this.#folder, id + WORKING)
    const startedMs = Date.now()
    const { promise, resolve } = Promise.withResolvers<SqlAnswer>()
    this.#waiting.set(id, resolve)
    const check = setInterval(async () => {
      const mtimeMs = (await statEntry(working).catch(() => undefined))?.mtimeMs ?? startedMs
      if (Date.now() - Math.max(mtimeMs, startedMs) > SILENT_MS_MAX) resolve({ problem: 'the region does not answer' })
    }, CHECK_MS)
    try {
      this.#send({ id, service, arguments: args })
      const { problem, result = '{}' } = await promise
      if (problem !== null) throw new Error(problem)
      return result
    } finally {
      clearInterval(check)
      this.#waiting.delete(id)
      this.#end(id)
      await removeEntry(working)
    }
  }
}
