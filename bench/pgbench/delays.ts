/** Adds a delay to network addresses, with a process that forwards connections (`delay-main.ts`). */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { endWithUs } from '../../test/support/harness/child-processes.ts'

const PROGRAM = join(import.meta.dirname, 'delay-main.ts')

export class Delays {
  readonly #process: ChildProcess
  readonly #lines: AsyncIterator<string>

  /** @param delayUs the delay of each message, in each direction */
  constructor(delayUs: number) {
    const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', PROGRAM, `${delayUs}`], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#process = endWithUs(child)
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  }

  get pid(): number {
    return this.#process.pid ?? 0
  }

  /** @returns an address that forwards to `address`, a server or a storage node */
  async to(kind: 'tcp' | 'node', address: string): Promise<string> {
    this.#process.stdin?.write(`${kind} ${address}\n`)
    const { value } = await this.#lines.next()
    return value as string
  }

  async stop(): Promise<void> {
    const exit = once(this.#process, 'exit')
    this.#process.kill()
    await exit
  }
}
