/** Clients that try to write again and again while a writer starts, as those of a pool do. */
import { pause } from '../harness/waiting.ts'

const CLIENTS = 3
const RETRY_MS = 5

/**
 * A name that does not resolve, and PostgreSQL's and MySQL's errors for rejected logins and for read-only servers. Others are about
 * connections that fail or end.
 */
const PERMANENT = /^(?:ENODATA|ENOTFOUND|EREFUSED|28...|25006|1044|1045|1130|1290|1836)$/

/** @returns the text of an error that pools and drivers treat as permanent; otherwise undefined */
export function permanentError(error: unknown): string | undefined {
  const { number, code = '', message } = error as Error & { readonly code?: string; readonly number?: number }
  return PERMANENT.test(`${number ?? code}`) ? `${number ?? code} ${message}` : undefined
}

export class EagerClients {
  readonly permanentErrors = new Set<string>()
  hasWritten = false
  /** Resolves when each client has written once. */
  readonly done: Promise<unknown>

  /** @param isWanted false ends the attempts */
  constructor(connectAndWrite: () => Promise<unknown>, isWanted: () => boolean) {
    const run = async (): Promise<void> => {
      for (; isWanted(); await pause(RETRY_MS)) {
        try {
          await connectAndWrite()
          this.hasWritten = true
          return
        } catch (error) {
          const text = permanentError(error)
          if (text !== undefined) this.permanentErrors.add(text)
        }
      }
    }
    this.done = Promise.all(Array.from({ length: CLIENTS }, run))
  }
}
