/** `borealis volume`: commands for the storage volumes and their nodes. */
import type { Home } from '../../host/home/home.ts'
import type { definition } from '../definitions/volume.ts'
import { print } from '../output/print.ts'
import type { Inputs } from '../usage/definition.ts'

type Input = Inputs<typeof definition>

async function check(home: Home, { positionals: [name] }: Input['check']): Promise<number> {
  const [{ checkCluster }, { ask }] = await Promise.all([
    import('./volume-check.ts'),
    import('../../region/commands/control-socket.ts'),
  ])
  const { members = [] } = (await ask(home, 'status', {})).clusters.find((each) => each.name === name) ?? {}
  let status = members.length === 0 ? await checkCluster(home, name, print) : 0
  for (const { instance, volume, state } of members) {
    if (volume === null || state === 'copying') continue
    print(`${volume} of ${instance}:`)
    status = Math.max(status, await checkCluster(home, volume, print))
  }
  return status
}

async function mount(home: Home, { values, positionals: [name, folder] }: Input['mount']): Promise<void> {
  const { parseHistoryPoint } = await import('../../cluster/volumes/history-point.ts')
  const at = values.at === undefined ? undefined : parseHistoryPoint(values.at)
  await (await import('./volume-mount.ts')).mountVolume(home, { name, folder, at, overlay: values.overlay })
}

async function replaceNode(home: Home, { values, positionals: [node] }: Input['replace-node']): Promise<void> {
  const { ask } = await import('../../region/commands/control-socket.ts')
  print(`moving the data of storage node ${node} to another one; databases continue to run`)
  await ask(home, 'replaceNode', { node, isLost: values.lost })
  print(`storage node ${node} was replaced`)
}

export const subcommands = { check, mount, 'replace-node': replaceNode }
