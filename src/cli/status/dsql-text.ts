/** DSQL clusters in the text of `borealis status`. */
import { waitText } from '../../cluster/reconcile/cluster-waits.ts'
import type {
  DsqlClusterStatus,
  DsqlCopyStatus,
  DsqlInstanceStatus,
  DsqlMultiRegionStatus,
  DsqlWitnessStatus,
} from '../../region/messages/dsql-messages.ts'
import { formatTable, shownText } from '../output/table.ts'

export const FAILURE_PAGE = 'docs/use/dsql.md#when-an-entry-cannot-be-applied'

const columnsOf = (role: string, each: DsqlInstanceStatus, showsHosts: boolean) => {
  const { name, zone, machine, state, applied, lag, pid, serverPid, enginePid, programPid } = each
  return [
    name,
    role,
    zone,
    ...(showsHosts ? [machine] : []),
    state,
    applied,
    lag,
    pid,
    serverPid,
    enginePid,
    programPid,
  ]
}

function copyText({ leader, term, position, entries, silent, pid, problem }: DsqlCopyStatus): string {
  if (position === null)
    return `this region's copy of the journal ${problem === null ? 'is starting' : `does not run: ${problem}`}`
  const lead = leader === null ? 'no region that it reaches is the leader' : `${leader} leads in term ${term}`
  const missing = silent.map((region) => `; ${region} does not respond, so the journal grows`).join('')
  return `this region's copy of the journal (pid ${pid}) keeps ${entries} entries up to position ${position}; ${lead}${missing}`
}

const multiRegionLines = ({ witnessRegion, peer, waitingFor, copy }: DsqlMultiRegionStatus): string[] => [
  `peer ${peer ?? '-'}, witness ${witnessRegion}${waitingFor === null ? '' : `; waiting for ${waitingFor}`}`,
  ...(copy === null ? [] : [copyText(copy)]),
]

export const witnessText = ({ peers, copy }: DsqlWitnessStatus): string =>
  `witness of the DSQL clusters ${peers.map(({ region, identifier }) => `${identifier} in ${region}`).join(' and ')}\n${copyText(copy)}`

export function dsqlText(cluster: DsqlClusterStatus, showsHosts: boolean): string {
  const { identifier, status, endpoint, journal, base, processors, keyProblem, failure, waiting, multiRegion } = cluster
  const table = formatTable([
    [
      'INSTANCE',
      'ROLE',
      'ZONE',
      ...(showsHosts ? ['HOST'] : []),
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
    ...(base === null ? [] : [[...columnsOf('base', base, showsHosts), null, null]]),
    ...processors.map((each) => [
      ...columnsOf('processor', each, showsHosts),
      each.sessions,
      `${each.host}:${each.port}`,
    ]),
  ])
  return [
    `DSQL cluster ${identifier}: ${status}, at ${endpoint.host}:${endpoint.port}; journal ${journal.volume} at position ${journal.position ?? '-'}`,
    ...(multiRegion === null ? [] : multiRegionLines(multiRegion)),
    table,
    ...(keyProblem === null ? [] : [`${identifier} cannot be decrypted: ${keyProblem}`]),
    ...(failure == null ? [] : [`${identifier} refuses commits: ${shownText(failure)}; see ${FAILURE_PAGE}`]),
    ...waiting.map((wait) => `${identifier}: waiting ${waitText(wait)}`),
    ...[base, ...processors].flatMap((each) =>
      each?.reason == null ? [] : [`${each.name}: ${shownText(each.reason)}`],
    ),
  ].join('\n')
}
