import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FakeRegion } from '../../../test/support/fakes/fake-region.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { ExportError, type ExportRun } from '../../host/export-process.ts'
import { exportRecord, putExportRecord } from './export-records.ts'

const MANAGER = 'host-1'
const RESULT = { bytes: 0, tables: 0, skipped: [] }

async function regionWith(runExport: (run: ExportRun) => Promise<typeof RESULT>): Promise<FakeRegion> {
  const region = await FakeRegion.start({ control: { runExport } })
  region.createCluster('demo')
  await region.settled()
  return region
}

function start(region: FakeRegion, name: string) {
  const source = { type: 'cluster', name: 'demo', arn: 'arn' } as const
  const bucket = region.permitExport(name, source.arn)
  return region.control.exports.start({ name, source, only: [], bucket, prefix: '', iamRoleArn: '', kmsKeyId: '' })
}

describe('an export with several hosts', () => {
  it('waits until a server on another host has moved to that of the manager', async () => {
    const machines: (string | undefined)[] = []
    await using region: FakeRegion = await regionWith(async ({ instance }) => {
      const { store } = region
      machines.push(store.machineOf(instance))
      if (machines.length > 1) return RESULT
      const record = store.instance(instance) ?? assert.fail()
      store.putInstance({ ...record, machine: 'host-2', run: record.run + 1 })
      throw new ExportError('the server is gone', true)
    })
    await start(region, 'first')
    await until('it is complete', () => region.control.exports.find('first')?.status === 'COMPLETE')
    assert.deepEqual(machines, [MANAGER, MANAGER])
    await region.settled()
  })

  it('fails when its directory is on the host of an earlier manager', async () => {
    await using region = await regionWith(async () => RESULT)
    const { database } = region.store
    await start(region, 'first')
    putExportRecord(database, { ...(exportRecord(database, 'first') ?? assert.fail()), machine: 'host-2' })
    await region.settled()
    assert.match(region.control.exports.find('first')?.failure ?? '', /its directory is on host-2/)
  })
})
