/** Checks of the kernel's limits, and loads, for the tests of scaling. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cgroup } from '../../../src/system/sandbox/cgroup.ts'
import { until } from '../../support/harness/waiting.ts'

export const MIB = 1 << 20
const GIB = 1 << 30
export const RANGE = { MinCapacity: 0.5, MaxCapacity: 1.5 }

/** An emulated machine needs minutes for a start. */
export const WAIT_MS = 600_000

export const log = (line: string): void => console.log(`${Math.round(performance.now() / 1000)} s: ${line}`)

/** The limits as the kernel has them. Version 1 has no soft limit. */
function limitsOf(cgroup: Cgroup) {
  const read = (folder: string, file: string): string => readFileSync(join(folder, file), 'utf8').trim()
  if (typeof cgroup !== 'string') {
    const vcpus = Number(read(cgroup.cpu, 'cpu.cfs_quota_us')) / Number(read(cgroup.cpu, 'cpu.cfs_period_us'))
    return { vcpus, soft: undefined, hard: Number(read(cgroup.memory, 'memory.limit_in_bytes')) }
  }
  const [quota, period] = read(cgroup, 'cpu.max').split(' ').map(Number)
  return { vcpus: quota! / period!, soft: read(cgroup, 'memory.high'), hard: Number(read(cgroup, 'memory.max')) }
}

export async function untilLimits(cgroup: Cgroup, acu: number): Promise<void> {
  const soft = acu === RANGE.MaxCapacity ? 'max' : `${acu * 2 * GIB}`
  const isSet = (now = limitsOf(cgroup)): boolean =>
    Math.abs(now.vcpus - acu / 2) < 0.001 && (now.soft ?? soft) === soft
  await until(`the limits of ${acu} ACUs`, () => isSet(), WAIT_MS)
  assert.equal(limitsOf(cgroup).hard, RANGE.MaxCapacity * 2 * GIB)
}

/** Needs 1.2 GiB within moments, and keeps it until the advisory lock 1 is free. */
export const LARGE_STATEMENT = `DO $$ DECLARE mib text := repeat('x', ${MIB});
  ${Array.from({ length: 24 }, (_, i) => `v${i} text := repeat(mib, 50);`).join(' ')}
  BEGIN PERFORM pg_advisory_xact_lock(1); END $$`
