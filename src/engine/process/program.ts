/** Runs a program until it ends, and returns its output. */
import { spawn } from 'node:child_process'
import type { Account } from '../../system/process/account.ts'
import { EngineError } from '../interface/engine-error.ts'

export interface ProgramOptions {
  readonly account?: Account | undefined
  readonly environment?: Readonly<Record<string, string | undefined>>
  readonly folder?: string
  /** Standard input; default: empty. */
  readonly input?: string
  readonly deadlineMs: number
  /** Longer output is cut off; default: 1 MiB. */
  readonly outputCharsMax?: number
}

export interface ProgramEnd {
  /** null if a signal ended the program. */
  readonly status: number | null
  readonly output: string
  readonly errors: string
}

/** Most programs print less. */
const OUTPUT_CHARS_MAX = 1 << 20

/**
 * Resolves whatever the exit status is.
 * @throws EngineError `MachineNotReady` if the program cannot be started, `TimedOut` after the deadline
 */
export function runProgram(program: string, args: readonly string[], options: ProgramOptions): Promise<ProgramEnd> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      stdio: ['pipe', 'pipe', 'pipe'],
      ...options.account,
      ...(options.folder === undefined ? {} : { cwd: options.folder }),
      ...(options.environment === undefined ? {} : { env: options.environment }),
    })
    const { outputCharsMax = OUTPUT_CHARS_MAX } = options
    let output = ''
    let errors = ''
    // A program that ends before it has read its input explains that by its status and output.
    child.stdin.on('error', () => {}).end(options.input ?? '')
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      if (output.length < outputCharsMax) output += text
    })
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      if (errors.length < outputCharsMax) errors += text
    })
    let late = false
    const deadline = setTimeout(() => {
      late = true
      child.kill('SIGKILL')
    }, options.deadlineMs)
    child.on('error', (cause) => {
      clearTimeout(deadline)
      reject(new EngineError('MachineNotReady', `${program} cannot be started: ${cause.message}`, { cause }))
    })
    child.on('close', (status) => {
      clearTimeout(deadline)
      if (late) reject(new EngineError('TimedOut', `${program} did not end within ${options.deadlineMs / 1000} s`))
      else resolve({ status, output, errors })
    })
  })
}
