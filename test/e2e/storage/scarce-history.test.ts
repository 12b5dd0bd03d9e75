// e2e: release
/** When space is scarce, backed-up history goes first, then the largest, and an idle neighbour keeps its own. */
import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { SmallFileSystem, whyNotMountable } from '../../support/faults/small-file-system.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { clusterEvents } from '../../support/region/cluster-events.ts'
import { HistoryCluster, slowly } from '../../support/region/history-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const MIB = 1 << 20
/** Leaves the reader's changed pages enough room above the reserve of 1 GiB. */
const FREE_BYTES = 1900 * MIB

const skip = whyNoMount() ?? whyNotMountable('ext4') ?? false

it('scarce space shortens the history of the busy cluster only', { skip }, async () => {
  await using stack = new AsyncDisposableStack()
  const outside = mkdtempSync(join(tmpdir(), 'borealis-store-'))
  stack.defer(() => rmSync(outside, { recursive: true, force: true }))
  const store = mkdtempSync(join(outside, 'store-'))
  const home = stack.use(await RegionHome.make(['--memory-mib', '128', '--copies', '1', '--readers', '1']))
  const disk = SmallFileSystem.mount('ext4', home.root, 4096 * MIB)
  stack.defer(() => home.borealis('down').then(() => disk.unmount()))
  symlinkSync(enginesFolder(engineHome), enginesFolder(home.root))
  home.environment.BOREALIS_BACKUP_STORE = store
  await home.up()
  await home.succeeds('cluster', 'create', 'idle')
  await home.succeeds('cluster', 'modify', 'demo', '--history-budget', 'none')
  const [busy, idle] = [new HistoryCluster(home, 'demo'), new HistoryCluster(home, 'idle')]
  await Promise.all([busy.createTables(), idle.createTables()])
  const [stored, quiet] = await Promise.all([busy.mark(), idle.mark()])
  const enginePids = async () => (await home.status()).instances.map(({ enginePid }) => enginePid)
  const [pids, { since }] = [await enginePids(), await idle.history()]
  await busy.write(60)
  const writtenMs = Date.now()
  await slowly('the forecast warns', async () =>
    /history of demo needs .* will not fit/.test(await home.succeeds('status')),
  )
  await slowly('the writes are old enough', async () => Date.now() - writtenMs > 30_000)

  disk.fill(FREE_BYTES)
  await busy.untilTrimmed(stored)
  assert.notEqual((await clusterEvents(home, 'demo', 'pastOnlyInStore')).length, 0)
  assert.ok((await busy.earliest()) < stored.time)
  disk.fill(FREE_BYTES)
  assert.match((await home.borealis('psql', 'demo', '--at', stored.time, '-c', 'SELECT')).output, /no room for a copy/)

  disk.removeBallast()
  renameSync(store, `${store}-away`)
  const unsent = await busy.mark()
  await busy.write(60)
  disk.fill(FREE_BYTES)
  await busy.untilTrimmed(unsent)
  assert.notEqual((await clusterEvents(home, 'demo', 'pastExpiredEarly')).length, 0)
  assert.ok((await busy.earliest()) > unsent.time)
  assert.equal((await idle.history()).since, since)
  assert.equal(await idle.rows(quiet.time), quiet.rows)
  assert.deepEqual(await enginePids(), pids)

  disk.removeBallast()
  renameSync(`${store}-away`, store)
  await slowly('there is room', async () => (await home.status()).storage?.level === 'low')
  assert.equal(await busy.rows(stored.time), stored.rows)
})
