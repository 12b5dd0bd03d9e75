/** Starts a server in each way, after its cluster was warm. */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { BUFFERS_SHARE } from '../../src/engine/postgres/defaults/settings.ts'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import { saveHotPages } from '../../src/engine/postgres/warming/hot-pages.ts'
import { dataDirectoryOf, runFolder } from '../../src/instance/resources/instance-folder.ts'
import type { InstanceStatus } from '../../src/region/status/region-status.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { connectTo, PlainCluster } from '../cluster/plain-cluster.ts'
import { type ColdSettings, fill, prewarm, ratesFromStart, warmRate } from './point-selects.ts'

export interface Start {
  readonly name: string
  readonly warm: number
  readonly slices: readonly number[]
}

export async function borealisStarts(settings: ColdSettings): Promise<Start[]> {
  await using home = await RegionHome.make(['--memory-mib', `${settings.memoryMib}`])
  await home.up()
  const folderOf = ({ name }: InstanceStatus) => join(home.root, 'instances', name)
  const reachOf = (instance: InstanceStatus) => ({
    socketFolder: runFolder(folderOf(instance)),
    port: instance.port,
    user: SUPERUSER,
  })
  const command = async (...args: readonly string[]): Promise<void> => {
    const { status, output } = await home.borealis(...args)
    if (status !== 0) throw new Error(output)
  }
  const first = await home.writer()
  await fill(reachOf(first), settings)
  await prewarm(reachOf(first))
  // The writer would do this within a minute.
  const dataDirectory = dataDirectoryOf(folderOf(first))
  const socket = { folder: reachOf(first).socketFolder, port: first.port }
  await saveHotPages({ socket, dataDirectory, account: await stat(dataDirectory) })
  const client = await connectTo(reachOf(first))
  await client.query('CHECKPOINT')
  client.drop()
  const warm = await warmRate(reachOf(first), settings)
  settings.log(`borealis: ${Math.round(warm)} selects a second`)

  const starts: Start[] = []
  /** Measures the first engine that `args` starts and that matches. */
  const measure = async (name: string, args: readonly string[], matches: (instance: InstanceStatus) => boolean) => {
    const before = new Set((await home.status()).instances.map(({ enginePid }) => enginePid))
    const isNew = (each: InstanceStatus) => each.enginePid !== null && !before.has(each.enginePid) && matches(each)
    const reach = async () => (await home.status()).instances.filter(isNew).map(reachOf)[0]
    const [slices] = await Promise.all([ratesFromStart(reach, settings), command(...args)])
    settings.log(`borealis, ${name}: ${slices.map(Math.round).join(' ')}`)
    starts.push({ name: `borealis, ${name}`, warm, slices })
  }
  await measure('restart', ['instance', 'reboot', first.name], () => true)
  await measure('clone', ['cluster', 'branch', 'demo', 'copy'], ({ cluster }) => cluster === 'copy')
  await home.deleteCluster('copy')
  await measure('new reader', ['instance', 'create', 'demo', 'added'], ({ name }) => name === 'added')
  await measure('failover', ['failover', 'demo'], ({ name, role }) => name === 'added' && role === 'writer')
  return starts
}

export async function plainStarts(settings: ColdSettings): Promise<Start[]> {
  const cluster = await PlainCluster.create(settings.folder, settings.memoryMib * 2 ** 20 * BUFFERS_SHARE)
  try {
    await fill(cluster.reach, settings)
    await cluster.addStandbys(1)
    for (const { reach } of [cluster, ...cluster.standbys]) await prewarm(reach)
    const warm = await warmRate(cluster.reach, settings)
    const rates = () => ratesFromStart(async () => cluster.reach, settings)
    cluster.killPrimary()
    await cluster.promote()
    const promoted = await rates()
    await cluster.primary.stop()
    await cluster.primary.start()
    return [
      { name: 'ext4, standby promoted', warm, slices: promoted },
      { name: 'ext4, restart', warm, slices: await rates() },
    ]
  } finally {
    await cluster.stop()
  }
}
