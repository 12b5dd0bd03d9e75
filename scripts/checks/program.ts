import { spawn } from 'node:child_process'
import { ONE_FAILED, ONE_PASSED, parseTallyLine, type Tally } from './tally.ts'

interface Ended {
  readonly status: number | null
  /** The last line of stdout that is not empty. */
  readonly lastLine: string
  readonly timedOut: boolean
}

/** The time to end after SIGTERM, before SIGKILL. */
const KILL_AFTER_MS = 5_000

/** Runs a program and shows its output. Stops it and its child processes after the time limit. */
function show(command: readonly string[], limitMs: number, onLine?: (line: string) => void): Promise<Ended> {
  return new Promise((resolve, reject) => {
    const [program = '', ...args] = command
    // In a new process group, because npm does not forward signals to child processes.
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'], detached: true })
    const signalGroup = (signal: NodeJS.Signals): void => {
      if (child.pid === undefined) return
      try {
        process.kill(-child.pid, signal)
      } catch (error) {
        // ESRCH: the program has already ended.
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
      }
    }
    let timedOut = false
    const limit = setTimeout(() => {
      timedOut = true
      signalGroup('SIGTERM')
      setTimeout(() => signalGroup('SIGKILL'), KILL_AFTER_MS).unref()
    }, limitMs)
    const stop = (): void => signalGroup('SIGTERM')
    process.once('exit', stop)
    let lastLine = ''
    let pending = ''
    child.stdout.setEncoding('utf8')
    child.stdout.on('data', (text: string) => {
      process.stdout.write(text)
      const lines = (pending + text).split('\n')
      pending = lines.pop() ?? ''
      for (const line of lines) onLine?.(line)
      lastLine = lines.findLast((line) => line.trim() !== '') ?? lastLine
    })
    child.on('error', reject)
    child.on('close', (status) => {
      clearTimeout(limit)
      process.removeListener('exit', stop)
      resolve({ status, lastLine: pending.trim() === '' ? lastLine : pending, timedOut })
    })
  })
}

/** Runs a tool that passes or fails as a whole, such as the type checker. */
export async function checkWithTool(command: readonly string[], limitMs: number): Promise<Tally> {
  const ended = await show(command, limitMs)
  if (ended.timedOut) console.log(`${command.join(' ')} was stopped after ${limitMs / 1000} s`)
  return ended.status === 0 ? ONE_PASSED : ONE_FAILED
}

/** Runs a program that prints `N passed, N failed` at the end. A failed exit without failed tests counts as one failure. */
export async function checkWithTally(
  command: readonly string[],
  limitMs: number,
  onLine?: (line: string) => void,
): Promise<Tally> {
  const ended = await show(command, limitMs, onLine)
  if (ended.timedOut) console.log(`${command.join(' ')} was stopped after ${limitMs / 1000} s`)
  const tally = parseTallyLine(ended.lastLine)
  if (tally === undefined) {
    console.log(`${command.join(' ')} ended with status ${ended.status} and without a line \`N passed, N failed\``)
    return ONE_FAILED
  }
  return ended.status === 0 || tally.failed > 0 ? tally : { ...tally, failed: 1 }
}
