import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { MemoryRegistry } from '../../../test/support/fakes/memory-registry.ts'
import { cachedRecordFormat } from '../../volume/fleet/record-format.ts'
import { type LogReader, RecordFormats } from './record-formats.ts'

const [OLD, NEW, FUTURE] = [{}, { recordFormat: 2 }, { recordFormat: 99 }]

it('writers use moves only while all storage nodes, hosts and paired regions are known to read them', async () => {
  const registry = new MemoryRegistry()
  let [nowMs, regions] = [0, [] as LogReader[]]
  const formats = new RecordFormats({ registry, hasSeveralHosts: true, pairedRegions: () => regions, say: () => {} })
  const ofWriter = cachedRecordFormat(registry, { now: () => nowMs })
  async function formatWith(nodes: LogReader[], hosts?: LogReader[], paired: LogReader[] = []): Promise<number> {
    if (hosts !== undefined) formats.hosts = () => hosts
    regions = paired
    await formats.update(nodes, 2)
    nowMs += 5000
    ofWriter()
    await nextTurn()
    return ofWriter()
  }
  assert.equal(await formatWith([NEW, NEW]), 1, 'the hosts are not known yet')
  assert.equal(await formatWith([NEW, OLD], [NEW]), 1)
  assert.equal(await formatWith([NEW], [NEW]), 1, 'a node does not respond')
  assert.equal(await formatWith([NEW, NEW], [NEW, OLD]), 1)
  assert.equal(await formatWith([NEW, NEW], [NEW, undefined]), 1)
  assert.equal(await formatWith([NEW, NEW], [NEW], [OLD]), 1)
  assert.equal(await formatWith([FUTURE, FUTURE], [FUTURE], [FUTURE]), 2)
  assert.equal(await formatWith([], [undefined]), 2, 'an outage does not lower it')
  assert.equal(await formatWith([], [undefined], [OLD]), 1)
})
