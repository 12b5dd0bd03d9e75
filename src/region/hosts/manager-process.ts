/** The manager of this host, as the host's `borealis up` sees it: it runs while the host is one of the region's managers. */
import { join } from 'node:path'
import { type Home, logFile } from '../../host/home/home.ts'
import { SupervisedProcess } from '../../ipc/supervised-process.ts'

/** The argument of the manager's process. */
export interface ManagerSettings {
  /** The root of the home. */
  readonly home: string
  readonly databases?: string | undefined
  readonly nodeSettings: readonly string[]
  readonly memoryMib?: number | undefined
}

const PROGRAM = join(import.meta.dirname, 'manager-main.ts')
/** A manager that is killed loses nothing, but the next one has to wait for its lease. */
const STOP_MS_MAX = 10_000

export class ManagerProcess {
  readonly #process: SupervisedProcess
  #isWanted = false

  constructor(home: Home, settings: Omit<ManagerSettings, 'home'>, say: (line: string) => void) {
    const log = logFile(home, 'manager')
    this.#process = new SupervisedProcess({
      // There is none to adopt: an earlier one ends with its standard input.
      command: () => [process.execPath, PROGRAM, JSON.stringify({ ...settings, home: home.root })],
      log,
      channel: { onLine: say },
      onFailure: (reason) => say(`manager: ${reason}; it is being restarted (see ${log})`),
    })
  }

  /** Starts or stops it. Wait for each call before the next one. */
  async want(isWanted: boolean): Promise<void> {
    if (isWanted === this.#isWanted) return
    this.#isWanted = isWanted
    if (isWanted) this.#process.start()
    else await this.#process.stop(STOP_MS_MAX)
  }
}
