/** A region with default settings on a disk of its own. Its cluster `demo` has a reader, a proxy, and a backup store elsewhere. */
import { chmodSync, mkdirSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SmallFileSystem } from '../../support/faults/small-file-system.ts'
import { whenWeEnd } from '../../support/harness/child-processes.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { clusterIn, type OneCluster } from './one-cluster.ts'

export const DISK_BYTES = 20 * 2 ** 30

export interface SmallDiskCluster extends OneCluster {
  readonly disk: SmallFileSystem
  readonly store: string
}

export async function smallDiskCluster(engine: OneCluster['engine']): Promise<SmallDiskCluster> {
  await using resources = new AsyncDisposableStack()
  const { path, remove } = resources.use(mkdtempDisposableSync(join(tmpdir(), 'endure-')))
  resources.defer(whenWeEnd(remove))
  // Engines run as other users.
  chmodSync(path, 0o755)
  const disk = resources.adopt(SmallFileSystem.mount('ext4', join(path, 'disk'), DISK_BYTES), (each) => each.unmount())
  const home = resources.use(await RegionHome.make(['--engine', engine, '--readers', '1'], disk.folder))
  const store = join(path, 'store')
  mkdirSync(store)
  home.environment.BOREALIS_BACKUP_STORE = store
  const owned = resources.move()
  return {
    ...clusterIn(home, engine),
    disk,
    store,
    async start() {
      await home.up()
      await home.succeeds('proxy', 'create', 'demo')
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  }
}
