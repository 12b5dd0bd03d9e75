/** The log of API calls (`api/call-log.ts`) in the home. If it cannot be written, requests continue, and the region's log says so. */
import { type Home, logFile } from '../../host/home/home.ts'
import { RotatedLog } from '../../system/process/rotated-log.ts'
import { messageOf } from '../../system/user-error.ts'

/** Room for about 20,000 calls in each file, and 300,000 in all. */
const FILES = { bytesMax: 16 << 20, keptMax: 15 }
const PROBLEM_EVERY_MS = 60_000

export class ApiCallLog {
  readonly #log: RotatedLog
  readonly #say: (line: string) => void
  #reportedAtMs = Number.NEGATIVE_INFINITY

  constructor(home: Home, say: (line: string) => void) {
    this.#log = new RotatedLog(logFile(home, 'api-calls'), FILES)
    this.#say = say
  }

  write(line: string): void {
    try {
      this.#log.write(line)
    } catch (error) {
      if (performance.now() < this.#reportedAtMs + PROBLEM_EVERY_MS) return
      this.#reportedAtMs = performance.now()
      this.#say(`api: calls are not logged: ${messageOf(error)}`)
    }
  }

  close(): void {
    this.#log.close()
  }
}
