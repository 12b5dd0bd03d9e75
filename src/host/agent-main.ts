/**
 * The program of a host's agent, which `agent-process.ts` starts. SIGTERM ends only the agent: the processes of the host continue,
 * and the next agent adopts them.
 *
 *   node src/host/agent-main.ts SETTINGS VERSION < INPUT
 */
import '../system/own-imports.ts'
import { logWithTime } from '../system/log-line.ts'
import { messageOf } from '../system/user-error.ts'

// The signal is meant for installations of engines (`AgentProcess.interrupt`).
process.on('SIGINT', () => {})

try {
  await (await import('./agent-program.ts')).runAgent(JSON.parse(process.argv[2] ?? ''))
} catch (error) {
  logWithTime(messageOf(error))
  process.exitCode = 1
}
process.exit()
