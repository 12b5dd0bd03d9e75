/**
 * The program of a manager, which `manager-process.ts` starts. It waits until it is elected, and then runs the region. It owns no
 * process, so it may end at any moment. It prints messages for users on stdout.
 *
 *   node src/region/hosts/manager-main.ts SETTINGS
 */
import '../../system/own-imports.ts'
import { ignoreFullDisk, logWithTime } from '../../system/log-line.ts'
import { messageOf } from '../../system/user-error.ts'

const ending = new AbortController()
process.on('SIGTERM', () => ending.abort())
// The host's process was killed.
process.stdin.on('close', () => ending.abort()).resume()
process.stdout.on('error', () => {})
ignoreFullDisk()

const say = (line: string): void => void process.stdout.write(`${line}\n`)

try {
  await (await import('./manager-program.ts')).runManager(JSON.parse(process.argv[2] ?? ''), ending.signal, say)
} catch (error) {
  if (!ending.signal.aborted) {
    say(`manager: ${messageOf(error)}`)
    logWithTime(String(error instanceof Error ? error.stack : error))
    process.exitCode = 1
  }
}
process.exit()
