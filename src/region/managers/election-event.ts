/** The event that records the election of a manager. Only the region's first account, which is the operator's, has it. */
import type { DatabaseSync } from 'node:sqlite'
import { accountDatabase, accountId, recordedRegion } from '../../records/accounts/account.ts'
import { recordEvent } from '../../records/events/event-log.ts'
import { arnOf } from '../../records/names/arn.ts'
import type { Leadership, Predecessor } from './leadership.ts'

function causeOf(predecessor: Predecessor | undefined): string {
  if (predecessor === undefined) return 'etcd has no record of an earlier one'
  const { machine = 'the previous one', hasResigned } = predecessor
  return hasResigned ? `${machine} has resigned` : `${machine} has not renewed its lease`
}

export function recordElection(
  database: DatabaseSync,
  { machine, term, predecessor }: Pick<Leadership, 'machine' | 'term' | 'predecessor'>,
  electedMs: number,
): void {
  const arn = arnOf({ region: recordedRegion(database), account: accountId(database) }, 'host', machine)
  const details = { host: machine, term: `${term}`, cause: causeOf(predecessor) }
  recordEvent(accountDatabase(database, undefined), electedMs, 'managerElected', { name: machine, arn }, details)
}
