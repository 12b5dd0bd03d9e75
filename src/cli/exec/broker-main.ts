/**
 * The parent and connection broker of the program of `borealis exec`. The command exits with the program, while this process
 * stays until the program's daemons have exited too. It adopts them, as Yama lets a process trace only its descendants.
 */

import type { ChildProcess } from 'node:child_process'
import { writeSync } from 'node:fs'
import { constants } from 'node:os'
import { basename } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { reapOrphans } from '../../host/processes/orphans.ts'
import { Launcher } from '../../ipc/broker/launcher.ts'
import { restartInterruptedConnects } from '../../ipc/broker/tracer.ts'
import { connectToParent } from '../../ipc/child.ts'
import { nullDevice } from '../../ipc/descriptors.ts'
import { TablePolicy } from '../../network/table-policy.ts'
import { libc, NativeBytes } from '../../system/libc.ts'
import { messageOf } from '../../system/user-error.ts'
import { type Assignment, FORWARDED_SIGNALS, type FromBroker, type ToBroker } from './broker-messages.ts'
import { isOwnServer } from './own-servers.ts'

const STDIO = [0, 1, 2]
const STDERR = 2
const SIG_IGN = 1n
const FIONBIO = 0x5421n
/** Programs that wait for a daemon to exit see it until it is reaped. */
const REAP_MS = 250
/** A signal to the process group arrives here at most this long before or after the command has forwarded it. */
const SAME_SIGNAL_MS = { before: 1000, after: 20 }

const program = Promise.withResolvers<ChildProcess>()
const receivedAtMs = new Map<NodeJS.Signals, number>()

/** A signal that this process has received too, such as Ctrl-C, went to the whole group. The program must not get it twice. */
async function forward(signal: NodeJS.Signals): Promise<void> {
  const sinceMs = performance.now() - SAME_SIGNAL_MS.before
  const [child] = await Promise.all([program.promise, pause(SAME_SIGNAL_MS.after)])
  if ((receivedAtMs.get(signal) ?? Number.NEGATIVE_INFINITY) < sinceMs) child.kill(signal)
}

/** Node makes a pipe non-blocking at the first access to its stream, also for the program, whose writes would then fail. */
function keepOutputBlocking(): void {
  const off = new NativeBytes(Int32Array.BYTES_PER_ELEMENT)
  for (const { fd } of [process.stdout, process.stderr]) libc.ioctl(fd, FIONBIO, off.address)
}

function log(line: string): void {
  try {
    writeSync(STDERR, `borealis: ${line}\n`)
  } catch {
    // The stream is closed or full.
  }
}

/** Releases the terminal, the working directory, and pipes whose readers wait for their end. */
function detach(): void {
  libc.setsid()
  process.chdir('/')
  for (const fd of STDIO) libc.dup2(nullDevice(), fd)
}

const report = (message: FromBroker): Promise<void> => new Promise((resolve) => send(message, resolve))

async function run({ home, source, launch, isDebuggable }: Assignment): Promise<void> {
  const launcher = await Launcher.start({ detached: false, isTraceable: !isDebuggable })
  if ('problem' in launcher) return report(launcher)
  if (!isDebuggable && !(await restartInterruptedConnects(launcher.pid)))
    log('on this host, a signal handler without SA_RESTART can interrupt connect() before it begins')
  const policy = new TablePolicy({
    home,
    source,
    name: `${basename(launch.command[0] ?? '')} in ${source.subnet}`,
    log,
    allowsLocal: () => true,
    isExempt: (target, { isUnknown = false }) => isUnknown && isOwnServer(target),
  })
  for (const signal of FORWARDED_SIGNALS) process.on(signal, () => receivedAtMs.set(signal, performance.now()))
  // Daemons keep connecting while the job is suspended, and a background job may log.
  for (const signal of ['SIGTSTP', 'SIGTTIN', 'SIGTTOU'] as const) libc.signal(constants.signals[signal], SIG_IGN)
  reapOrphans(REAP_MS)
  keepOutputBlocking()
  const { child, served } = launcher.launch(launch, STDIO, policy)
  program.resolve(child)
  const status = await new Promise<number>((resolve) =>
    child.once('exit', (code, signal) => resolve(code ?? 128 + (signal ? constants.signals[signal] : 0))),
  )
  detach()
  await Promise.all([report({ status }), served])
}

const send = connectToParent<ToBroker, FromBroker>(
  (message) => {
    if ('signal' in message) void forward(message.signal)
    else
      void run(message)
        .catch((error: unknown) => report({ problem: messageOf(error) }))
        .then(() => process.exit(0))
  },
  // Unless the program has exited, the command was killed.
  () => void forward('SIGKILL'),
)
