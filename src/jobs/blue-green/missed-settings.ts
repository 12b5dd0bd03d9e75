/** Finds the changes of the primary's settings that a switchover would undo, such as a stricter security group. Pure. */
import { isDeepStrictEqual } from 'node:util'
import type { ClusterSettings } from '../../records/settings/cluster-settings.ts'

/** The engine compares parameters, the switchover passes on the protection, and the service changes the others. */
const EXEMPT: readonly (keyof ClusterSettings)[] = [
  'parameterGroup',
  'deletionProtection',
  'versionNames',
  'caIdentifier',
]

/** Lists are sets, and a missing setting is off. */
const normal = (value: unknown): unknown => (Array.isArray(value) ? new Set(value) : value || undefined)

/** Users may give the standby other settings on purpose, so only the changes since `before` count. */
export function missedSettings(before: ClusterSettings, primary: ClusterSettings, standby: ClusterSettings): string[] {
  return (Object.keys({ ...before, ...primary }) as (keyof ClusterSettings)[])
    .filter((name) => !EXEMPT.includes(name))
    .filter((name) => ![before, standby].some((other) => isDeepStrictEqual(normal(other[name]), normal(primary[name]))))
}
