/** `--min-capacity`, `--max-capacity` and `--pause-after`. The API checks the ranges. */
import type { ServerlessV2ScalingConfiguration } from '@aws-sdk/client-rds'
import { ACU_MAX, ACU_STEP } from '../../instance/resources/capacity-units.ts'
import { UsageError } from '../../system/user-error.ts'
import { parseNumber } from './typed-values.ts'

export { SERVERLESS_CLASS } from '../../instance/resources/capacity-units.ts'

type CapacityOptions = { readonly [Name in 'min-capacity' | 'max-capacity' | 'pause-after']?: string | undefined }

/** The maximum of a new cluster, as the CDK chooses it. */
const DEFAULT_MAX_ACU = 2

/** @param text such as `0.5` or `4 ACU` */
function parseCapacity(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const digits = /^(\d{1,3}(?:\.\d+)?|\.\d+)\s*(?:acus?)?$/i.exec(text.trim())?.[1]
  if (digits === undefined)
    throw new UsageError(`${option} ${text}: the value must be a number of ACUs up to ${ACU_MAX}, such as 0.5 or 4`)
  return Number(digits)
}

/** @returns undefined without any of the options @throws UsageError */
export function scalingChange(values: CapacityOptions): ServerlessV2ScalingConfiguration | undefined {
  const pause = values['pause-after']
  const change = {
    MinCapacity: parseCapacity('--min-capacity', values['min-capacity']),
    MaxCapacity: parseCapacity('--max-capacity', values['max-capacity']),
    SecondsUntilAutoPause:
      pause === undefined
        ? undefined
        : parseNumber('--pause-after', pause, { least: 300, most: 86_400, unit: 'seconds' }),
  }
  return Object.values(change).some((value) => value !== undefined) ? change : undefined
}

/** Completes the options for a cluster that has no range yet. */
export function newScaling(given: ServerlessV2ScalingConfiguration = {}): ServerlessV2ScalingConfiguration {
  const MinCapacity = given.MinCapacity ?? (given.SecondsUntilAutoPause === undefined ? ACU_STEP : 0)
  return { ...given, MinCapacity, MaxCapacity: given.MaxCapacity ?? Math.max(MinCapacity, DEFAULT_MAX_ACU) }
}
