/** `borealis cluster follow` and `cluster promote`: a secondary of the continuous backup of any region. */

import { openStore } from '../../backup/repository/store-location.ts'
import type { Home } from '../../host/home/home.ts'
import { listStoredArchives, type StoredArchive } from '../../jobs/archives/stored-archives.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { UserError } from '../../system/user-error.ts'
import { findCluster, findEndpoint } from '../client/cluster-writer.ts'
import { readRecoveryKey } from '../client/recovery-key.ts'
import type { definition } from '../definitions/cluster.ts'
import { parseNewClusterName, parseReaders } from '../input/arguments.ts'
import { parseName, parseStore } from '../input/typed-values.ts'
import { COMMAND } from '../output/command-name.ts'
import { printDetachment } from '../output/detachment.ts'
import { print } from '../output/print.ts'
import type { Inputs } from '../usage/definition.ts'

type Input = Inputs<typeof definition>

/** @throws UserError */
async function findArchive(location: string, key: string, cluster: string): Promise<StoredArchive> {
  let isAnyUnopened = false
  const archives = await listStoredArchives(await openStore(location), key, () => {
    isAnyUnopened = true
  })
  const archive = archives.findLast((each) => each.cluster.name === cluster)
  if (archive !== undefined) return archive
  if (archives.length === 0 && isAnyUnopened)
    throw new UserError(
      `the recovery key opens no backup in ${location}: use the key of the region that writes them, with --key-file`,
    )
  throw new UserError(
    `${location} has no continuous backup of ${cluster}: ${COMMAND} restore --from ${location} lists all`,
  )
}

async function printAddress(home: Home, name: string, what: string): Promise<void> {
  const { engine, writer } = await findCluster(home, name)
  if (writer === undefined)
    return print(`cluster ${name} ${what}, and has no instance: ${COMMAND} instance create ${name}`)
  const { stableAddress, dnsName, port } = await findEndpoint(home, name)
  print(`cluster ${name} ${what}, at ${stableAddress ?? dnsName}:${port}: ${COMMAND} ${engine.client.name} ${name}`)
}

export async function follow(home: Home, { values, positionals }: Input['follow']): Promise<void> {
  const source = parseName(positionals[0])
  const name = parseNewClusterName(positionals[1] ?? source)
  const readers = parseReaders(values.readers)
  const store = parseStore(values.from)
  const key = await readRecoveryKey(home, values['key-file'])
  const { region, volume } = await findArchive(store, key, source)
  const waits = !values['no-wait']
  if (waits) print(`copying ${source} from ${store}`)
  await ask(home, 'followStore', { name, store, region, key, volume, readers, waits }, print)
  if (waits) await printAddress(home, name, `follows ${source}, read-only`)
  else print(`cluster ${name} is being copied`)
}

export async function promote(home: Home, { values, positionals: [name] }: Input['promote']): Promise<void> {
  const timeMs = await ask(home, 'promote', { name, allowsLoss: values['allow-data-loss'] }, print)
  await printAddress(home, name, `is promoted with the data of ${new Date(timeMs).toISOString()}`)
  await printDetachment(home, name)
}
