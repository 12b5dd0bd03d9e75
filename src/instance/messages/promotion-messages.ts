/** The command and the report of a promotion in place (docs/spec/promotion.md). */
import { fields, integer, text } from '../../system/text/json-fields.ts'
import { accessField } from './access-messages.ts'
import { leaseField } from './lease-messages.ts'
import { type InstanceSettingsFile, parametersField } from './settings-file.ts'

/** A reader in the state `possible` accepts the command `promote`, and one in `diverged` needs a restart. After `failed`, it waits to be ended. */
export const PROMOTION_STATES = ['possible', 'diverged', 'running', 'failed'] as const
export type PromotionState = (typeof PROMOTION_STATES)[number]

/** Settings that only a start applies. */
export const START_SETTINGS = ['volume', 'version', 'address', 'port', 'memoryMib'] as const

/** The settings with which the instance would start as the writer. */
export type WriterSettings = Pick<
  InstanceSettingsFile,
  (typeof START_SETTINGS)[number] | 'run' | 'parameters' | 'lease' | 'needsPrimaryLease' | 'access'
>

export function writerSettings({ run, parameters, lease, access, ...all }: WriterSettings): WriterSettings {
  const { volume, version, address, port, memoryMib, needsPrimaryLease } = all
  return {
    volume,
    version,
    address,
    port,
    memoryMib,
    run,
    parameters,
    ...(lease && { lease }),
    ...(needsPrimaryLease && { needsPrimaryLease }),
    ...(access && { access }),
  }
}

/** @throws SystemError `InvalidField` */
export function writerSettingsField(raw: unknown, path: string): WriterSettings {
  const given = fields(raw, path, [...START_SETTINGS, 'run', 'parameters'], ['lease', 'needsPrimaryLease', 'access'])
  for (const name of ['volume', 'version', 'address'] as const) text(given[name], `${path}.${name}`)
  for (const name of ['port', 'memoryMib', 'run'] as const) integer(given[name], `${path}.${name}`, 1)
  parametersField(given.parameters, `${path}.parameters`)
  if (given.lease !== undefined) leaseField(given.lease, `${path}.lease`)
  if (given.access !== undefined) accessField(given.access, `${path}.access`)
  return raw as WriterSettings
}
