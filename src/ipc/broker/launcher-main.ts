/** Installs the connect filter, and replaces itself with the program that its parent names (`launch-protocol.ts`). */
import { closeSync, readFileSync, writeSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { constants } from 'node:os'
import { getSystemErrorMessage } from 'node:util'
import { cString, errno, libc, libcFailure, NativeBytes } from '../../system/libc.ts'
import { installConnectFilter } from '../../system/sandbox/seccomp.ts'
import { receiveDescriptors, sendDescriptors } from '../descriptors.ts'
import { CHANNEL_FD, type Launch, STATUS_REFUSED, TRACEABLE } from './launch-protocol.ts'

const POINTER_BYTES = 8
const PR_SET_PTRACER = 0x5961_6d61
const SIG_DFL = 0n
const STDERR = 2
/** The exit statuses that shells use. */
const STATUS = { notExecutable: 126, notFound: 127 }

/** Encodes a null-terminated array of pointers, followed by its strings. */
function stringArray(texts: readonly string[]): NativeBytes {
  const strings = texts.map(cString)
  let at = (strings.length + 1) * POINTER_BYTES
  const array = new NativeBytes(strings.reduce((sum, { length }) => sum + length, at))
  for (const [i, string] of strings.entries()) {
    array.view.setBigUint64(i * POINTER_BYTES, array.address + BigInt(at), true)
    array.bytes.set(string, at)
    at += string.length
  }
  return array
}

/** `process.execve` would not search the path. */
function execute({ command, environment }: Launch): never {
  const [program = ''] = command
  const variables = Object.entries(environment).map(([name, value]) => `${name}=${value}`)
  if (environment.PATH !== undefined) process.env.PATH = environment.PATH
  // Node ignores these signals, and the program would inherit that.
  for (const signal of [constants.signals.SIGPIPE, constants.signals.SIGXFSZ]) libc.signal(signal, SIG_DFL)
  libc.execvpe(cString(program), stringArray(command).bytes, stringArray(variables).bytes)
  const error = errno()
  writeSync(STDERR, `${program} cannot be started: ${getSystemErrorMessage(-error)}\n`)
  process.exit(error === constants.errno.ENOENT ? STATUS.notFound : STATUS.notExecutable)
}

flushCompileCache()
if (process.argv.includes(TRACEABLE)) libc.prctl(PR_SET_PTRACER, BigInt(process.ppid))
const listener = installConnectFilter()
if (listener < 0) process.exit(STATUS_REFUSED - listener)
sendDescriptors(CHANNEL_FD, [listener])
closeSync(listener)
// This throws when the parent exits.
const [file = -1, ...descriptors] = receiveDescriptors(CHANNEL_FD)
const launch = JSON.parse(readFileSync(file, 'utf8')) as Launch
closeSync(CHANNEL_FD)
for (const [target, fd] of descriptors.entries()) if (libc.dup2(fd, target) !== target) throw libcFailure('dup2')
execute(launch)
