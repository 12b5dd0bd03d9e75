/** `borealis up --detach`: starts the region in the background. */

import { spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { formatSocketAddress } from '../../gateway/socket-address.ts'
import { createHome, type Home, logFile } from '../../host/home/home.ts'
import { checkSpace } from '../../host/home/space-check.ts'
import { readMembership } from '../../host/peers/membership.ts'
import { ask, NotRunning } from '../../region/commands/control-socket.ts'
import { withoutTime } from '../../system/log-line.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { COMMAND } from '../output/command-name.ts'
import { print } from '../output/print.ts'
import { connectionText } from './connection-text.ts'
import { regionTunables } from './region-memory.ts'
import type { UpOptions } from './up-options.ts'

const POLL_MS = 50

/** Returns when the region is up. */
export async function startInBackground(options: UpOptions): Promise<void> {
  const { home } = options
  createHome(home)
  const running = await waitUntilReady(home).catch((error: unknown) => {
    if (error instanceof NotRunning) return undefined
    throw error
  })
  if (running === undefined) await startDetached(options)
  else print('the region is already running')
  const status = await ask(home, 'status', {}).catch((error: unknown) => {
    // Hosts are often started one after the other.
    if (error instanceof NotRunning || readMembership(home) === undefined) throw error
    print(`This host is up, but ${messageOf(error)}`)
  })
  if (status === undefined) return
  const { copies } = options
  if (copies !== undefined && status.copies !== copies) {
    print(`changing the number of copies to ${copies}; databases continue to run`)
    await ask(home, 'changeCopies', { copies })
  }
  print(connectionText(await ask(home, 'status', {})))
  print(`Stop it with ${COMMAND} down; the data is kept.`)
}

/** @throws NotRunning; UserError if an instance does not become available */
export async function waitUntilReady(home: Home): Promise<true> {
  const printed = new Set<string>()
  const problems = await ask(home, 'ready', {}, (line) => {
    // Steps that fail are repeated, with the same message.
    if (!printed.has(line)) print(line)
    printed.add(line)
  })
  if (problems.length > 0) throw new UserError(`${problems[0]}; the region is up: see ${home.logs}`)
  return true
}

/** Returns when the new process has answered `ready`. */
export async function startDetached(options: UpOptions): Promise<void> {
  const { home, demo, engine, readers, copies, listen, nodeSettings, memoryMib } = options
  // On a full disk, the region could not log why it does not start.
  checkSpace(home, nodeSettings, copies)
  const path = logFile(home, 'region')
  const log = openSync(path, 'a', 0o600)
  const before = statSync(path).size
  const args = [join(import.meta.dirname, '..', 'main.ts'), 'up', '--engine', engine, '--readers', `${readers}`]
  if (options.takesOverBackups) args.push('--take-over-backups')
  if (!demo) args.push('--no-demo')
  if (copies !== undefined) args.push('--copies', `${copies}`)
  if (listen !== undefined) args.push('--listen', formatSocketAddress(listen))
  if (memoryMib !== undefined) args.push('--memory-mib', `${memoryMib}`)
  for (const setting of nodeSettings) args.push('--set', setting)
  // BOREALIS_HOME may be relative to our working directory.
  const env = { ...process.env, ...regionTunables(process.env), BOREALIS_HOME: home.root }
  const child = spawn(process.execPath, args, { detached: true, stdio: ['ignore', log, log], cwd: '/', env })
  closeSync(log)
  let ended = false
  child.once('error', () => {
    ended = true
  })
  child.once('exit', () => {
    ended = true
  })
  while (!ended) {
    try {
      await waitUntilReady(home)
      child.unref()
      return
    } catch (error) {
      if (!(error instanceof NotRunning)) throw error
      await pause(POLL_MS)
    }
  }
  const logged = readFileSync(path)
  // The log may have been rotated meanwhile.
  const lines = logged
    .subarray(logged.length < before ? 0 : before)
    .toString('utf8')
    .trim()
    .split('\n')
  const lastLine = withoutTime(lines.at(-1) ?? '').replace(/^borealis: /, '')
  throw new UserError(lastLine === '' ? `the region did not start: see ${path}` : lastLine)
}
