/**
 * The gateway process, which runs the load balancer of reader and custom endpoints, fixed ports with their health checks, and
 * the front ends of instances that can pause:
 *
 *   node src/gateway/gateway-main.ts --control SOCKET
 *
 * It receives commands on that socket, and sends reports there (`gateway-command.ts`) after each change and every
 * second. It depends on no other process: with the endpoints of the last command it continues when the region is killed, and
 * the next region takes it over. SIGTERM and {"do":"stop"} end it and all of its connections, with status 0. Status 1 means
 * that it failed, for a reason on stderr; status 2, wrong usage.
 */
import { parseArgs } from 'node:util'
import { type ControlServer, serveControl } from '../ipc/control-socket.ts'
import { logWithTime } from '../system/log-line.ts'
import { messageOf } from '../system/user-error.ts'
import { Balancer } from './balancer.ts'
import { FrontEnds } from './front-ends.ts'
import { type GatewayReport, parseGatewayCommand } from './gateway-command.ts'
import { HealthChecks } from './health-checks.ts'

const HEARTBEAT_MS = 1000

function logError(what: string, error: unknown): void {
  logWithTime(`${what}: ${messageOf(error)}`)
}

function controlPath(): string {
  try {
    const { control } = parseArgs({ options: { control: { type: 'string' } } }).values
    if (control !== undefined) return control
    logError('gateway', '--control is missing')
  } catch (error) {
    logError('gateway', error)
  }
  process.exit(2)
}

async function serve(path: string): Promise<void> {
  let control: ControlServer | undefined
  const report = (): GatewayReport => ({
    pid: process.pid,
    endpoints: balancer.report(),
    frontEnds: frontEnds.report(),
    health: health.report(),
  })
  const sendReport = (): void => control?.broadcast(report())
  let isReportDue = false
  /** Each report has all endpoints, so listeners that open together share one. */
  const reportSoon = (): void => {
    if (isReportDue) return
    isReportDue = true
    setImmediate(() => {
      isReportDue = false
      sendReport()
    })
  }
  const balancer = new Balancer(reportSoon)
  const frontEnds = new FrontEnds(reportSoon)
  const health = new HealthChecks(balancer, reportSoon)
  const stop = async (): Promise<void> => {
    await control?.close()
    process.exit(0)
  }
  const onMessage = (message: unknown): void => {
    try {
      const command = parseGatewayCommand(message)
      if (command.do === 'stop') void stop()
      else if (command.do === 'front-ends')
        frontEnds.configure(command.frontEnds).catch((error: unknown) => logError('front ends', error))
      else {
        if (command.do === 'health') health.configure(command)
        else balancer.configure(command.endpoints)
        sendReport()
      }
    } catch (error) {
      logError('control', error)
    }
  }
  // Ctrl-C in a terminal also reaches the region, which shuts this process down cleanly.
  process.on('SIGINT', () => {})
  process.on('SIGTERM', () => void stop())
  control = await serveControl(path, onMessage, report)
  setInterval(sendReport, HEARTBEAT_MS)
}

try {
  await serve(controlPath())
} catch (error) {
  logError('gateway', error)
  process.exit(1)
}
