/** `borealis host`: grows a region to several machines, and shrinks it. */
import { setTimeout as pause } from 'node:timers/promises'
import type { Home } from '../../host/home/home.ts'
import { INVITATION_MS } from '../../host/peers/invitation.ts'
import { type Membership, ownMachine, readMembership } from '../../host/peers/membership.ts'
import { ask, type Commands, NotRunning } from '../../region/commands/control-socket.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/host.ts'
import { COMMAND } from '../output/command-name.ts'
import { print, tell } from '../output/print.ts'
import { maintenanceText } from '../status/maintenance-text.ts'
import type { Inputs } from '../usage/definition.ts'
import { parseHostPlace } from './host-place.ts'

type Input = Inputs<typeof definition>

const SINGLE = `the region runs on a single host: ${COMMAND} host invite --address ADDRESS lets others join`
/** The process of `borealis up` starts again when it is converted. */
const RESTART_MS_MAX = 120_000
const POLL_MS = 50

async function askAfterRestart<C extends 'invite' | 'ready'>(home: Home, command: C): Promise<Commands[C]['result']> {
  for (const endMs = performance.now() + RESTART_MS_MAX; ; await pause(POLL_MS)) {
    try {
      return await ask(home, command, {})
    } catch (error) {
      if (!(error instanceof NotRunning) || performance.now() > endMs) throw error
    }
  }
}

async function invite(home: Home, { values: { address, port } }: Input['invite']): Promise<void> {
  const place = address === undefined ? undefined : parseHostPlace(address, port)
  const membership = readMembership(home)
  if (membership === undefined) {
    if (place === undefined)
      throw new UsageError('the first invitation needs --address, the DNS name or IP address of this host')
    await ask(home, 'convert', place, tell)
    print(await askAfterRestart(home, 'invite'))
  } else {
    const own = ownMachine(membership)
    const differs =
      (place !== undefined && place.address !== own?.address) || (port !== undefined && Number(port) !== own?.port)
    if (own !== undefined && differs)
      throw new UserError(`${own.name} has the address ${own.address} and port ${own.port}, which cannot be changed`)
    print(await ask(home, 'invite', {}))
  }
  tell(`on each new machine, within ${INVITATION_MS / 60_000} minutes: borealis host join TOKEN --address ADDRESS`)
}

async function list(home: Home, { values: { json } }: Input['list']): Promise<void> {
  if (readMembership(home) !== undefined) return (await import('./host-list.ts')).listHosts(home, json)
  const { maintenance = [] } = await ask(home, 'status', {})
  print(json ? '[]' : [SINGLE, ...maintenance.map((period) => maintenanceText(period))].join('\n'))
}

function requireSeveral(home: Home): Membership {
  const membership = readMembership(home)
  if (membership === undefined) throw new UserError(SINGLE)
  return membership
}

async function drain(home: Home, { positionals: [host], values: { cancel } }: Input['drain']): Promise<void> {
  requireSeveral(home)
  const name = await ask(home, 'drainHost', { host, isCancelled: cancel }, print)
  print(cancel ? `${name} is used again` : `${name} is empty: ${COMMAND} host remove ${name} removes it`)
}

async function remove(home: Home, { positionals: [host] }: Input['remove']): Promise<void> {
  requireSeveral(home)
  const name = await ask(home, 'removeHost', { host }, print)
  print(`${name} is removed; its home may still have keys of the region: delete it`)
}

async function single(home: Home): Promise<void> {
  requireSeveral(home)
  await ask(home, 'revert', {})
  if (readMembership(home) !== undefined) throw new UserError('a host has joined meanwhile: remove it first')
  const [problem] = await askAfterRestart(home, 'ready')
  if (problem !== undefined) throw new UserError(`${problem}; the region is up: see ${home.logs}`)
  print('the region runs on a single host again, without etcd')
}

const join = async (home: Home, input: Input['join']): Promise<void> =>
  (await import('./host-join.ts')).join(home, input)

async function backup(home: Home, input: Input['backup']): Promise<void> {
  requireSeveral(home)
  await (await import('./host-restore.ts')).backUp(home, input)
}

const restore = async (home: Home, input: Input['restore']): Promise<void> =>
  (await import('./host-restore.ts')).restore(home, requireSeveral(home), input)

const recover = async (home: Home, input: Input['recover']): Promise<void> =>
  (await import('./host-restore.ts')).recover(home, requireSeveral(home), input)

async function upgradeEtcd(home: Home): Promise<void> {
  requireSeveral(home)
  print(await (await import('../../host/etcd/etcd-upgrade.ts')).upgradeEtcd(home))
}

export const subcommands = {
  invite,
  join,
  list,
  drain,
  remove,
  single,
  backup,
  restore,
  recover,
  'upgrade-etcd': upgradeEtcd,
}
