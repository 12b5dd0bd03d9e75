/** `borealis host backup` and `host restore`: the content of etcd in a file, and a new etcd from it. */
import { DEFAULT_ENGINE } from '../../engine/engines.ts'
import { backUpEtcd } from '../../host/etcd/etcd-backup.ts'
import type { Home } from '../../host/home/home.ts'
import type { Membership } from '../../host/peers/membership.ts'
import { endLeftovers } from '../../host/processes/leftovers.ts'
import { lockHome } from '../../region/home-lock.ts'
import { checkOwnHome } from '../../region/hosts/own-address.ts'
import { decideRestore, isRestoreDecided, prepareRestore } from '../../region/hosts/restore.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/host.ts'
import { parseListenAddress, parseMemory } from '../input/arguments.ts'
import { parsePath } from '../input/typed-values.ts'
import { COMMAND } from '../output/command-name.ts'
import { print } from '../output/print.ts'
import { startDetached } from '../up/up-detached.ts'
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

export async function restore(home: Home, membership: Membership, input: Input['restore']): Promise<void> {
  const { positionals, values } = input
  const file = positionals[0] === undefined ? undefined : parsePath(positionals[0])
  const listen = values.listen === undefined ? undefined : parseListenAddress(values.listen)
  const memoryMib = parseMemory(values['memory-mib'])
  await checkOwnHome(home, membership)
  const lock = lockStoppedHost(home)
  try {
    await endLeftovers(home)
    if (isRestoreDecided(home)) print('continuing the restore that was interrupted')
    else for (const note of await decideRestore(home, membership, file, values.force)) print(note)
    prepareRestore(home, print)
  } finally {
    lock.release()
  }
  if (values['no-start']) return print(`the restore is completed when this host starts: ${COMMAND} up`)
  const demo = { demo: false, engine: DEFAULT_ENGINE.shortName, readers: 0 }
  await startDetached({ home, ...demo, copies: undefined, listen, nodeSettings: [], memoryMib })
  print(`etcd is restored on ${membership.self}; other hosts become managers again when they respond`)
}
