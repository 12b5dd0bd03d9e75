import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { clusterRecord } from '../../test/support/fakes/cluster-records.ts'
import { FakeRegion } from '../../test/support/fakes/fake-region.ts'
import { clientHosts } from '../../test/support/region/client-hosts.ts'
import { recoveryKey } from '../jobs/snapshots/backup-stores.ts'
import { ControlStore } from '../records/clusters/control-store.ts'
import { regionHandlers } from '../region/commands/command-handlers.ts'
import { type Handlers, serveCommands } from '../region/commands/control-socket.ts'
import { RegionCommands } from '../region/commands/region-commands.ts'
import type { Region } from '../region/region.ts'
import { readRecords } from './client/control-database.ts'
import { findVolume } from './client/find-volume.ts'
import { readMasterPassword } from './client/master-password.ts'

/** A host that was the manager earlier, and the handlers of the active one. */
async function setUp(context: TestContext) {
  const manager = await FakeRegion.start({ writesData: false })
  context.after(() => manager[Symbol.asyncDispose]())
  manager.createCluster('demo', 0)
  const { home } = clientHosts(context).hosts[1]
  const stale = ControlStore.open(home.control)
  for (const name of ['demo', 'deleted']) stale.putCluster(clusterRecord({ name, masterPassword: 'Earlier-Password' }))
  stale.close()
  const region = Object.assign(manager, { pairing: { handlers: {} } }) as unknown as Region
  return { home, manager, handlers: regionHandlers(region, new RegionCommands(region)) }
}

describe('commands on a host of several', () => {
  it("read and write the records of the active manager, not the host's own file", async (context) => {
    const { home, manager, handlers } = await setUp(context)
    const server = await serveCommands(home, handlers as unknown as Handlers)
    context.after(() => server.close())
    const { masterPassword, volume } = manager.store.cluster('demo') ?? assert.fail()
    assert.deepEqual([await readMasterPassword(home, 'demo'), await findVolume(home, 'demo')], [masterPassword, volume])
    await assert.rejects(readMasterPassword(home, 'deleted'), /there is no cluster deleted/)
    assert.equal(await readRecords(home, 'recoveryKey'), recoveryKey(manager.store.database))
  })

  it('are refused while no manager can be reached', async (context) => {
    const { home } = await setUp(context)
    await assert.rejects(readMasterPassword(home, 'demo'), /only the active manager has the records/)
  })

  it("refuse a folder that is not on the manager's host", async (context) => {
    const { home, handlers } = await setUp(context)
    const from = (machine: string) =>
      [() => {}, new AbortController().signal, { machine, home: home.root, api: '', pid: 1 }] as const
    const backup = { name: 'new', store: '/backups', region: 'r', id: 'i', key: 'k' }
    const permit = { name: 'new', sourceArn: 'arn', folder: '/backups' }
    const refusal = /\/backups is a directory of host-2, .* give the command on host-1/
    await assert.rejects(handlers.restore(backup, ...from('host-2')), refusal)
    await assert.rejects(handlers.copySnapshot(backup, ...from('host-2')), refusal)
    await assert.rejects(handlers.permitExport(permit, ...from('host-2')), refusal)
    await handlers.permitExport(permit, ...from('host-1'))
  })
})
