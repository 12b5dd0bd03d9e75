/**
 * The supervisor process of a DB instance, which starts the file server and the engine:
 *
 *   node src/instance/instance-main.ts --settings FILE     (`settings-file.ts`)
 *                                                          with --secrets-on-input, its secrets are on standard input
 *   node src/instance/instance-main.ts --spare HOME        receives the name of that file later (`spare.ts`)
 *
 * It sends reports as lines of JSON (`instance-report.ts`) and accepts commands (`instance-command.ts`). If the settings name
 * a control socket, it uses that, and continues when its parent ends. Otherwise it uses standard output and input, and stops
 * when the input ends. SIGUSR2 replaces the file server; SIGTERM shuts the instance down cleanly.
 *
 * Exit status: 0 it was stopped; 1 it failed, and a line on stderr says why; 2 wrong usage; 3 another instance has opened
 * the volume.
 */
import '../system/own-imports.ts'
import { createInterface } from 'node:readline'
import { text as streamText } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import { ServerProcess } from '../fuse/server-process.ts'
import { parseLine, serveControl } from '../ipc/control-socket.ts'
import { libc } from '../system/libc.ts'
import { logError } from '../system/log-line.ts'
import { messageOf, UsageError } from '../system/user-error.ts'
import { type CaptureAnswer, isCaptureRequest, parseCaptureRequest } from './messages/capture-messages.ts'
import { parseCommand } from './messages/instance-command.ts'
import { reportMessage } from './messages/instance-report.ts'
import { serverCommand } from './messages/server-command.ts'
import { STATUS_FENCED } from './messages/server-report.ts'
import { type InstanceSettingsFile, readSettings } from './messages/settings-file.ts'
import { waitAsSpare } from './supervisor/spare.ts'

/** If stopping takes longer than this, something hangs, and the process ends anyway. */
const STOP_MS_MAX = 90_000

const CLONE_NEWIPC = 0x8000000

interface Assignment {
  readonly settings: InstanceSettingsFile
  /** A file server that loads its programs while this process does; undefined: the data is in an ordinary folder. */
  readonly server?: ServerProcess | undefined
}

const startServer = ({ home }: InstanceSettingsFile): ServerProcess =>
  new ServerProcess({ command: serverCommand(home) })

/** @returns undefined for a spare whose parent has ended */
async function readAssignment(args: readonly string[]): Promise<Assignment | undefined> {
  try {
    const options = {
      settings: { type: 'string' },
      'secrets-on-input': { type: 'boolean' },
      spare: { type: 'string' },
    } as const
    const { values } = parseArgs({ args: [...args], options })
    if (values.spare !== undefined) {
      const waited = await waitAsSpare(values.spare)
      return waited && { settings: readSettings(waited.settings, waited.secrets), server: waited.server }
    }
    if (values.settings === undefined) throw new Error('--settings is needed')
    const secrets = values['secrets-on-input'] ? await streamText(process.stdin) : undefined
    const settings = readSettings(values.settings, secrets)
    const server = settings.dataFolder === undefined ? startServer(settings) : undefined
    return { settings, server }
  } catch (error) {
    throw new UsageError(messageOf(error), { cause: error })
  }
}

/** Exchanges commands and reports with the parent process, which has ended when the input ends. */
function serveParent(onCommand: (raw: unknown) => void, stop: () => void): (message: object) => void {
  process.stdout.on('error', () => {})
  process.stdin.once('close', stop)
  process.stdin.once('error', stop)
  createInterface({ input: process.stdin }).on('line', (line) => onCommand(parseLine(line)))
  return (message) => process.stdout.write(`${JSON.stringify(message)}\n`)
}

async function run({ settings, server }: Assignment): Promise<number> {
  // Not loaded before, as the file server's programs take longer.
  const { Instance } = await import('./supervisor/instance.ts')
  let send: (message: object) => void = () => {}
  const instance = new Instance(settings, (report) => send(reportMessage(report)), logError, server)
  const stop = (handsOver = false): void => {
    setTimeout(() => process.exit(1), STOP_MS_MAX).unref()
    void instance.stop(handsOver)
  }
  const onCommand = (raw: unknown): void => {
    try {
      const command = parseCommand(raw)
      if (command.do === 'stop') stop(command.handsOver)
      else void instance.command(command)
    } catch (error) {
      logError('invalid command', error)
    }
  }
  const capture = async (raw: unknown): Promise<CaptureAnswer> => {
    try {
      return { executions: (await instance.captureExecutions(parseCaptureRequest(raw).capture)) ?? [] }
    } catch (error) {
      logError('capturing executions', error)
      return { executions: [] }
    }
  }
  const onMessage = (raw: unknown, reply: (answer: object) => void): void =>
    isCaptureRequest(raw) ? void capture(raw).then(reply) : onCommand(raw)
  process.on('SIGTERM', () => stop())
  process.on('SIGUSR2', () => void instance.replaceServer())
  const control =
    settings.control === null
      ? undefined
      : await serveControl(settings.control, onMessage, () => reportMessage(instance.report))
  send = control === undefined ? serveParent(onCommand, stop) : (message) => control.broadcast(message)
  instance.start()
  const { name } = await instance.ended
  await control?.close()
  return name === 'stopped' ? 0 : name === 'fenced' ? STATUS_FENCED : 1
}

try {
  // Ctrl-C in the terminal also reaches this process, but only the parent decides when it stops.
  process.on('SIGINT', () => {})
  // In an IPC namespace of its own, the engine's shared memory is freed with its last process, however that ends. Without
  // the privilege, this has no effect.
  libc.unshare(CLONE_NEWIPC)
  const part = await readAssignment(process.argv.slice(2))
  process.exit(part === undefined ? 0 : await run(part))
} catch (error) {
  logError('the instance cannot start', error)
  process.exit(error instanceof UsageError ? 2 : 1)
}
