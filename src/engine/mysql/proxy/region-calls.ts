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
const CHECK_MS = 1000
const SILENT_MS_MAX = 30_000
const FAULT_MS_MAX = 10_000

/** The supervisor writes these, under other names at first. */
const STATUS_FILES = [topologyFile(''), globalStatusFile('')]

export type RegionCall =
  | { readonly id: string; readonly fault: RequestedFault }
  | { readonly id: string; readonly service: Service; readonly arguments: object }

export interface RegionCallMethods {
  callRegion(call: RegionCall): Promise<SqlAnswer>
  /** Withdraws a call whose response the proxy no longer waits for. */
  cancelCall(id: string): void
}

export class RegionCalls {
  readonly #folder: string
  readonly #supervisor: RegionCallMethods
  /** Names of files that are in use. */
  readonly #files = new Set<string>()

  /** @param folder with the data of calls */
  constructor(folder: string, supervisor: RegionCallMethods) {
    this.#folder = folder
    this.#supervisor = supervisor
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

  /** @param isLate is asked every few seconds whether to give up */
  async #call(call: RegionCall, isLate: (waitedMs: number) => boolean | Promise<boolean>): Promise<string> {
    const startedMs = Date.now()
    const late = Promise.withResolvers<SqlAnswer>()
    const check = setInterval(async () => {
      if (await isLate(Date.now() - startedMs)) late.resolve({ problem: 'the region does not respond' })
    }, CHECK_MS)
    try {
      const { problem, result = '{}' } = await Promise.race([this.#supervisor.callRegion(call), late.promise])
      if (problem !== null) throw new Error(problem)
      return result
    } finally {
      clearInterval(check)
      this.#supervisor.cancelCall(call.id)
    }
  }

  /** Resolves when the fault is active. After a crash of the instance, this process does not exist any more. @throws Error */
  async cause(fault: RequestedFault): Promise<void> {
    await this.#call({ id: randomUUID(), fault }, (waitedMs) => waitedMs >= FAULT_MS_MAX)
  }

  /** @returns the result as JSON @throws Error with the reason for a user */
  async call(service: Service, args: object, id: string = randomUUID()): Promise<string> {
    const working = below(this.#folder, id + WORKING)
    const isSilent = async (waitedMs: number): Promise<boolean> => {
      const mtimeMs = (await statEntry(working).catch(() => undefined))?.mtimeMs ?? 0
      return Math.min(waitedMs, Date.now() - mtimeMs) > SILENT_MS_MAX
    }
    try {
      return await this.#call({ id, service, arguments: args }, isSilent)
    } finally {
      await removeEntry(working)
    }
  }
}
