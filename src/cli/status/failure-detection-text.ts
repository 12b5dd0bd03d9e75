import type { Preset } from '../../instance/failure-detection/timeouts.ts'
import type { RegionStatus } from '../../region/status/region-status.ts'

const PURPOSES: Readonly<Record<Preset, string>> = {
  dedicated: 'fails over within seconds',
  shared: 'tolerates busy hosts, and fails over later',
}

/** Returns the line about failure detection. Versions without presets behave like `dedicated`. */
export function detectionText(status: RegionStatus['failureDetection']): string {
  const { preset = 'dedicated', waitingFor = null } = status ?? {}
  if (waitingFor !== null) return `failure detection: changing to ${preset}; ${waitingFor}`
  return `failure detection: ${preset} (${PURPOSES[preset]})`
}
