/**
 * Keeps parameters at the values without which PostgreSQL refuses the data of a writer. A clone or a restored cluster has the slots
 * and prepared transactions of its source, but may have another parameter group.
 */
import { below, listNames } from '../../../system/files/confined-files.ts'
import { readControlFile } from '../files/data-directory.ts'
import { storedSlots } from '../files/replication-slots.ts'
import { DEFAULT_SLOTS, primarySettings } from '../parameters/primary-settings.ts'
import type { AcceptedParameters } from './tried-parameters.ts'

export interface DataNeed {
  readonly name: string
  /** The value if the parameter is not set. */
  readonly defaultValue: string
  /** The value that replaces an insufficient one. */
  readonly value: string
  readonly reason: string
  isMetBy(value: string): boolean
}

/** Prepared transactions that are only in the WAL are not found: a start fails then, and the next one has a higher limit. */
export async function readDataNeeds(directory: string): Promise<readonly DataNeed[]> {
  const slots = await storedSlots(directory)
  const logical = slots.filter(({ isLogical }) => isLogical).map(({ name }) => name)
  const prepared = (await listNames(below(directory, 'pg_twophase'))).length
  const limits = primarySettings(await readControlFile(directory))
  return [
    {
      name: 'wal_level',
      defaultValue: 'replica',
      value: 'logical',
      reason: `the data contains logical replication slots: ${logical.join(', ')}`,
      isMetBy: (value) => logical.length === 0 || value === 'logical',
    },
    {
      name: 'max_replication_slots',
      defaultValue: `${DEFAULT_SLOTS}`,
      value: `${slots.length}`,
      reason: `the data contains ${slots.length} replication slots`,
      isMetBy: (value) => Number(value) >= slots.length,
    },
    {
      name: 'max_prepared_transactions',
      defaultValue: '0',
      value: `${limits.get('max_prepared_transactions')}`,
      reason: `the data contains ${prepared} prepared transactions`,
      isMetBy: (value) => Number(value) >= prepared,
    },
  ]
}

/** Replaces insufficient values, and reports them as refused. */
export function withDataNeeds(
  { parameters, refused }: AcceptedParameters,
  needs: readonly DataNeed[],
): AcceptedParameters {
  const wanted = ({ name, defaultValue }: DataNeed): string => parameters[name] ?? defaultValue
  const unmet = needs.filter((need) => !need.isMetBy(wanted(need)))
  return {
    parameters: { ...parameters, ...Object.fromEntries(unmet.map(({ name, value }) => [name, value])) },
    refused: [...refused, ...unmet.map((need) => ({ name: need.name, value: wanted(need), reason: need.reason }))],
  }
}
