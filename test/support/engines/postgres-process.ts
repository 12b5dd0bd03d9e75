/** A PostgreSQL server without Borealis. Its temporary folder has its data, its log and its socket. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Account } from '../../../src/system/process/account.ts'
import { whenWeEnd } from '../harness/child-processes.ts'
import { until } from '../harness/waiting.ts'

export abstract class PostgresProcess {
  readonly folder: string
  #process: ChildProcess | undefined
  readonly #forget = whenWeEnd(() => {
    this.#process?.kill('SIGQUIT')
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
  })

  protected constructor(folder: string) {
    this.folder = folder
  }

  get log(): string {
    return readFileSync(join(this.folder, 'log'), 'utf8')
  }

  /** Resolves when `probe` succeeds. */
  protected async spawn(program: string, user: Account | undefined, settings: object, probe: () => Promise<unknown>) {
    const { folder } = this
    const options = Object.entries(settings).map(([name, value]) => `--${name}=${value}`)
    const args = ['-D', join(folder, 'data'), ...options, '-k', folder]
    const log = openSync(join(folder, 'log'), 'a')
    const child = spawn(program, args, { ...user, cwd: folder, env: {}, stdio: ['ignore', log, log] })
    closeSync(log)
    this.#process = child
    await until('PostgreSQL accepts connections', async () => {
      if (child.exitCode !== null) throw new Error(`PostgreSQL has exited:\n${this.log}`)
      return (await Promise.allSettled([probe()]))[0].status === 'fulfilled'
    })
  }

  /** Ends all its processes without a checkpoint, so that the next start recovers. */
  async kill(): Promise<void> {
    const child = this.#process
    this.#process = undefined
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    child.kill('SIGQUIT')
    await once(child, 'exit')
  }

  async remove(): Promise<void> {
    await this.kill()
    await rm(this.folder, { recursive: true, force: true })
    this.#forget()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.remove()
  }
}
