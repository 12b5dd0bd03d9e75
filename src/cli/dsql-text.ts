/** DSQL clusters in the text of `borealis status`. */
import { waitText } from '../cluster/reconcile/cluster-waits.ts'
import type { DsqlClusterStatus, DsqlInstanceStatus } from '../region/dsql-messages.ts'
import { formatTable } from './table.ts'

const columnsOf = (role: string, each: DsqlInstanceStatus) => {
  const { name, zone, state, applied, lag, pid, serverPid, enginePid, programPid } = each
  return [name, role, zone, state, applied, lag, pid, serverPid, enginePid, programPid]
}

export function dsqlText(cluster: DsqlClusterStatus): string {
  const { identifier, status, endpoint, journal, base, processors, keyProblem, waiting } = cluster
  const table = formatTable([
    [
      'INSTANCE',
      'ROLE',
      'ZONE',
      'STATE',
      'APPLIED',
      'LAG',
      'PID',
      'SERVER',
      'ENGINE',
      'PROGRAM',
      'SESSIONS',
      'ADDRESS',
    ],
    ...(base === null ? [] : [[...columnsOf('base', base), null, null]]),
    ...processors.map((each) => [...columnsOf('processor', each), each.sessions, `${each.host}:${each.port}`]),
  ])
  return [
    `DSQL cluster ${identifier}: ${status}, at ${endpoint.host}:${endpoint.port}; journal ${journal.volume} at position ${journal.position ?? '-'}`,
    table,
    ...(keyProblem === null ? [] : [`${identifier} cannot be decrypted: ${keyProblem}`]),
    ...waiting.map((wait) => `${identifier}: waiting ${waitText(wait)}`),
    ...[base, ...processors].flatMap((each) => (each?.reason == null ? [] : [`${each.name}: ${each.reason}`])),
  ].join('\n')
}
