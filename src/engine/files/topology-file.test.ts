import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import type { ClusterMember } from '../interface/database-engine.ts'
import { TopologyFile, topologyFile } from './topology-file.ts'

const member = (updatedAt: string, lagMs: number): ClusterMember => ({
  name: 'demo-1',
  role: 'reader',
  state: 'available',
  run: 1,
  lagMs,
  walLsn: '0/10',
  updatedAt,
  cpu: null,
  endpoint: 'demo-1.local',
  address: { host: '127.0.0.1', port: 3306 },
  zone: 'a',
})

describe('the topology file', () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-topology-'))
  after(() => rmSync(folder, { recursive: true }))
  const path = topologyFile(folder)
  const written = () => JSON.parse(readFileSync(path, 'utf8'))

  it('is only rewritten if more than `updatedAt` has changed', async () => {
    const file = new TopologyFile(folder, undefined)
    await file.write([member('1', 5)])
    assert.deepEqual(written(), [member('1', 5)])
    const { ino } = statSync(path)
    await file.write([member('2', 5)])
    assert.deepEqual([statSync(path).ino, written()], [ino, [member('1', 5)]])
    await Promise.all([file.write([member('3', 6)]), file.write([member('4', 7)])])
    assert.deepEqual(written(), [member('4', 7)])
  })

  it('is rewritten by another instance', async () => {
    await new TopologyFile(folder, undefined).write([member('5', 7)])
    assert.deepEqual(written(), [member('5', 7)])
  })
})
