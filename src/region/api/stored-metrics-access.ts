/** A host's copy of the rule for `/metrics`, which it applies while no manager responds, also after a restart. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { MetricsAccess } from '../../api/metrics-access.ts'
import type { Home } from '../../host/home/home.ts'
import { writeDurably } from '../../system/files/secret-file.ts'

/** A host that has no rule yet asks more often. */
const REFRESH_MS = { known: 10_000, unknown: 2000 }

/** @returns undefined for a missing or damaged file */
function readAccess(file: string): MetricsAccess | undefined {
  try {
    const { digests } = JSON.parse(readFileSync(file, 'utf8')) as MetricsAccess
    return digests === null || digests.every((each) => /^[0-9a-f]{64}$/.test(each)) ? { digests } : undefined
  } catch {
    return undefined
  }
}

export class StoredMetricsAccess {
  readonly #file: string
  #access: MetricsAccess | undefined

  constructor({ peers }: Pick<Home, 'peers'>) {
    this.#file = join(peers, 'metrics-access.json')
    this.#access = readAccess(this.#file)
  }

  /** undefined until a manager has sent it. */
  get current(): MetricsAccess | undefined {
    return this.#access
  }

  /** Refreshes the copy until `signal` aborts. @param askManager rejects without a manager, and for one of an earlier version */
  async follow(askManager: () => Promise<MetricsAccess>, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        this.#access = await askManager()
        const text = JSON.stringify(this.#access)
        if (!signal.aborted && text !== JSON.stringify(readAccess(this.#file))) writeDurably(this.#file, text, 0o600)
      } catch {
        // Other parts report a missing manager and a full disk.
      }
      const pauseMs = this.#access === undefined ? REFRESH_MS.unknown : REFRESH_MS.known
      await pause(pauseMs, undefined, { signal, ref: false }).catch(() => {})
    }
  }
}
