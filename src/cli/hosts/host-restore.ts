/** `borealis host backup`, `host restore` and `host recover`: the content of etcd in a file, and a new etcd from it. */
import { DEFAULT_ENGINE } from '../../engine/engines.ts'
import { backUpEtcd } from '../../host/etcd/etcd-backup.ts'
import type { Home } from '../../host/home/home.ts'
import { type Membership, readMembership } from '../../host/peers/membership.ts'
import { endLeftovers } from '../../host/processes/leftovers.ts'
import { lockHome } from '../../region/home-lock.ts'
import { checkOwnHome } from '../../region/hosts/own-address.ts'
import { decideRestore, isRestoreDecided, prepareRestore } from '../../region/hosts/restore.ts'
import { messageOf, UsageError, UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/host.ts'
import { parseListenAddress, parseMemory } from '../input/arguments.ts'
import { parsePath } from '../input/typed-values.ts'
import { COMMAND } from '../output/command-name.ts'
import { print } from '../output/print.ts'
import { startDetached } from '../up/up-detached.ts'
import { recallSettings } from '../up/up-settings.ts'
import type { Inputs } from '../usage/definition.ts'

type Input = Inputs<typeof definition>

export async function backUp(home: Home, { positionals: [file] }: Input['backup']): Promise<void> {
  const path = parsePath(file)
  await backUpEtcd(home, path).catch((cause: unknown) => {
    throw new UserError(`no backup was written to ${path}: ${messageOf(cause)}`, { cause })
  })
  print(`${path} has the records of the region; protect it like the root key`)
}

function lockStoppedHost(home: Home): ReturnType<typeof lockHome> {
  try {
    return lockHome(home)
  } catch (cause) {
    throw new UserError(`this host is running: stop it with ${COMMAND} down before a restore`, { cause })
  }
}

/**
 * Founds a new etcd, and starts the host.
 * @param decide is not called if an interrupted command has decided already @returns whether the host was started
 */
async function refound(
  home: Home,
  membership: Membership,
  { positionals, values }: Input['restore' | 'recover'],
  decide: (file: string | undefined) => Promise<void>,
): Promise<boolean> {
  const file = positionals[0] === undefined ? undefined : parsePath(positionals[0])
  const listen = values.listen === undefined ? undefined : parseListenAddress(values.listen)
  const memoryMib = parseMemory(values['memory-mib'])
  await checkOwnHome(home, membership)
  const lock = lockStoppedHost(home)
  try {
    // A recovery watches the backup store for other hosts.
    const settings = await recallSettings({ home })
    settings.save()
    await endLeftovers(home)
    if (isRestoreDecided(home)) print('continuing the restore that was interrupted')
    else await decide(file)
    prepareRestore(home, print)
  } finally {
    lock.release()
  }
  if (values['no-start']) {
    print(`the restore is completed when this host starts: ${COMMAND} up`)
    return false
  }
  const demo = { demo: false, engine: DEFAULT_ENGINE.shortName, readers: 0 }
  await startDetached({ home, ...demo, copies: undefined, listen, nodeSettings: [], memoryMib })
  return true
}

export async function restore(home: Home, membership: Membership, input: Input['restore']): Promise<void> {
  const isStarted = await refound(home, membership, input, async (file) => {
    for (const note of await decideRestore(home, membership, file, input.values.force)) print(note)
  })
  if (isStarted) print(`etcd is restored on ${membership.self}; other hosts become managers again when they respond`)
}

/** @throws UsageError */
function parseNames(option: string, text: string): string[] {
  const names = text.split(',').map((name) => name.trim().toLowerCase())
  if (names.every((name) => /^[a-z0-9][\w:-]{0,127}$/.test(name))) return names
  throw new UsageError(`${option} ${JSON.stringify(text)}: the value must be names with commas between them`)
}

export async function recover(home: Home, membership: Membership, input: Input['recover']): Promise<void> {
  const { 'hosts-off': off, 'give-up': lost, 'store-lost': isStoreLost } = input.values
  const hostsOff = off === undefined ? undefined : parseNames('--hosts-off', off)
  const givenUp = lost === undefined ? [] : parseNames('--give-up', lost)
  const { decideRecovery } = await import('../../region/hosts/recover.ts')
  const decide = (file: string | undefined) =>
    decideRecovery(home, membership, { file, hostsOff, givenUp, isStoreLost }, print)
  if (!(await refound(home, membership, input, decide))) return
  const hosts = readMembership(home)?.machines.length
  // A restore that was decided before keeps the other hosts.
  if (hosts !== 1) throw new UserError(`an interrupted host restore was completed instead: see ${COMMAND} host list`)
  print(`the region runs on ${membership.self} alone, and rebuilds its copies; ${COMMAND} host invite admits new hosts`)
  print('the other hosts are removed: erase their homes before those machines are used again')
}
