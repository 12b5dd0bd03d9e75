/** The part of `borealis status` about serverless instances. */
import type { InstanceStatus } from '../../region/status/region-status.ts'
import { formatTable } from '../output/table.ts'

/** @returns a table, and the reasons why instances cannot scale; nothing without serverless instances */
export function capacityTexts(instances: readonly InstanceStatus[]): readonly string[] {
  const all = instances.flatMap(({ name, capacity }) => (capacity ? [{ name, ...capacity }] : []))
  if (all.length === 0) return []
  const table = formatTable([
    ['SERVERLESS INSTANCE', 'ACUS', 'MINIMUM', 'MAXIMUM'],
    ...all.map(({ name, acu, minAcu, maxAcu }) => [name, acu, minAcu, maxAcu]),
  ])
  const problems = all.flatMap(({ name, problem }) => (problem === null ? [] : [`${name}: ${problem}`]))
  return problems.length === 0 ? [table] : [table, problems.join('\n')]
}
