import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAJORS, type Major } from '../versions/versions.ts'
import { connectionsMax, engineSettings, type SettingsOptions, sharedBuffersBytes } from './settings.ts'

const GIB = 2 ** 30
const values = (major: Major, memoryBytes = GIB) =>
  new Map(engineSettings({ major, memoryBytes }).map(({ name, value }) => [name, value]))

describe('default settings', () => {
  for (const major of MAJORS) {
    it(`of ${major} are unique and have reasons`, () => {
      const settings = engineSettings({ major, memoryBytes: GIB })
      assert.equal(new Set(settings.map(({ name }) => name)).size, settings.length)
      for (const { name, reason } of settings) assert.ok(reason.length > 5, name)
    })
  }

  it('suit a volume that keeps the order of writes and never tears a page', () => {
    const settings = values(17)
    assert.equal(settings.get('fsync'), 'on')
    assert.equal(settings.get('full_page_writes'), 'off')
    assert.equal(settings.get('wal_sync_method'), 'open_datasync')
    assert.equal(settings.get('restart_after_crash'), 'off')
  })

  it('depend on the version', () => {
    assert.equal(values(16).get('allow_alter_system'), undefined)
    assert.equal(values(17).get('allow_alter_system'), 'off')
    assert.equal(values(15).get('vacuum_buffer_usage_limit'), undefined)
    assert.equal(values(18).get('effective_io_concurrency'), undefined)
    assert.equal(values(17).get('io_method'), undefined)
    assert.equal(values(18).get('io_method'), 'worker')
    assert.equal(values(17).get('file_copy_method'), undefined)
    assert.equal(values(18).get('file_copy_method'), 'clone')
  })

  it('prefetch pages for scans and for replay', () => {
    const concurrency = (shape: Partial<SettingsOptions>) =>
      engineSettings({ major: 17, memoryBytes: GIB, ...shape })
        .filter(({ name }) => name.endsWith('_io_concurrency'))
        .map(({ value }) => value)
    assert.deepEqual(concurrency({}), ['16', '0'])
    assert.deepEqual(concurrency({ isRecovering: true }), ['16', '32'])
    assert.deepEqual(concurrency({ major: 15, isStandby: true }), ['16', '32'])
  })

  it('cause a checkpoint for each 4 MiB of WAL, or for each WAL file if those are larger', () => {
    const size = (shape: Partial<SettingsOptions>) =>
      engineSettings({ major: 17, memoryBytes: GIB, ...shape }).find(({ name }) => name === 'max_wal_size')?.value
    assert.equal(size({ walFileBytes: 2 ** 20 }), '6MB')
    assert.equal(size({}), '8MB')
    assert.equal(size({ walFileBytes: 16 * 2 ** 20 }), '32MB')
    assert.equal(size({ isStandby: true }), '2GB')
  })

  it('give small instances enough WAL buffers for bulk loads', () => {
    assert.equal(values(17, GIB / 8).get('wal_buffers'), '8MB')
    assert.equal(values(17, 10 * GIB).get('wal_buffers'), '16MB')
  })

  it('use most of the memory for buffers, within limits', () => {
    assert.equal(values(17, 10 * GIB).get('shared_buffers'), '6144MB')
    assert.equal(sharedBuffersBytes({ major: 17, memoryBytes: 1 }), 32 * 2 ** 20)
    assert.equal(values(17, GIB).get('maintenance_work_mem'), '64MB')
    assert.equal(values(17, 1024 * GIB).get('maintenance_work_mem'), '2047MB')
    assert.equal(values(17, 10 * GIB).get('vacuum_buffer_usage_limit'), '768MB')
    assert.equal(values(17, 1024 * GIB).get('vacuum_buffer_usage_limit'), '16384MB')
  })

  it('limit temporary files, up to the largest number that a setting can have', () => {
    const limit = (sortBytesMax?: number) =>
      engineSettings({ major: 17, memoryBytes: GIB, sortBytesMax }).find(({ name }) => name === 'temp_file_limit')
        ?.value
    assert.deepEqual([limit(), limit(GIB), limit(2 ** 50)], [undefined, '1048576kB', '2147483647kB'])
  })

  it('allow as many connections as RDS', () => {
    assert.equal(connectionsMax({ major: 17, memoryBytes: GIB / 8 }), 60)
    assert.equal(connectionsMax({ major: 17, memoryBytes: 8 * GIB }), 901)
    assert.equal(connectionsMax({ major: 17, memoryBytes: 1024 * GIB }), 5000)
  })
})
