/**
 * Aurora's statements about the cluster itself. Pure.
 *
 *     SHOW VOLUME STATUS
 *     SELECT ... FROM information_schema.{replica_host_status | aurora_global_db_status | aurora_global_db_instance_status}
 *     SELECT AURORA_VERSION(), @@innodb_read_only
 *     SHOW VARIABLES LIKE 'innodb_read_only'
 *     ALTER SYSTEM CRASH [INSTANCE | DISPATCHER | NODE]
 *     ALTER SYSTEM SIMULATE percent PERCENT READ REPLICA FAILURE [TO ALL | TO 'reader'] FOR INTERVAL n {SECOND | MINUTE | HOUR | DAY}
 *     ALTER SYSTEM SIMULATE percent PERCENT DISK FAILURE [IN DISK index | NODE index] FOR INTERVAL ...
 *     ALTER SYSTEM SIMULATE percent PERCENT DISK CONGESTION BETWEEN ms AND ms MILLISECONDS [IN DISK index | NODE index] FOR INTERVAL ...
 */
import type { Crash, RequestedFault } from '../../../interface/fault-request.ts'
import { DEFAULT_QUOTING, type Token, tokensOf } from '../../wire/lexer.ts'
import { TokenReader } from '../../wire/token-reader.ts'
import type { InvalidStatement } from './s3-statement.ts'
import { applyEdits, type Edit } from './statement-edits.ts'

export interface FaultStatement {
  readonly kind: 'fault'
  readonly fault: RequestedFault
}

/** The server runs another statement, which returns the same. */
export interface ReplacedStatement {
  readonly kind: 'replaced'
  readonly statement: string
}

export type AuroraStatement = FaultStatement | ReplacedStatement | InvalidStatement

/** The status of a volume with six storage nodes, each of which has one disk. */
const VOLUME_STATUS = "SELECT 'Disks' AS Variable_name, '6' AS Value UNION ALL SELECT 'Nodes', '6'"
/** The schema `mysql` has views with these names (`../../surface`). */
const AURORA_TABLE = /^INFORMATION_SCHEMA\.(REPLICA_HOST_STATUS|AURORA_GLOBAL_DB_(?:INSTANCE_)?STATUS)$/

/**
 * Drivers for Aurora recognise a reader by this variable. It is 0 on ours, since InnoDB has to write what it replicates, but they are
 * read-only for all users.
 */
const READ_ONLY = /^@@(?:GLOBAL\.)?INNODB_READ_ONLY$/
const READ_ONLY_HERE = '@@GLOBAL.super_read_only'
const SHOW_READ_ONLY = `SELECT 'innodb_read_only' AS Variable_name, IF(${READ_ONLY_HERE}, 'ON', 'OFF') AS Value`

const SECONDS = { SECOND: 1, MINUTE: 60, HOUR: 3600, DAY: 86_400 } as const
const UNITS = Object.keys(SECONDS) as (keyof typeof SECONDS)[]

const invalid = (problem: string): InvalidStatement => ({ kind: 'invalid', problem })

function parseFault(reader: TokenReader): RequestedFault | string {
  if (reader.take('CRASH')) {
    const what = reader.takeOne('INSTANCE', 'DISPATCHER', 'NODE') ?? 'INSTANCE'
    return { kind: 'crash', what: what.toLowerCase() as Crash }
  }
  if (!reader.take('SIMULATE')) return 'CRASH or SIMULATE must follow'
  const percent = reader.takeNumber()
  if (percent === undefined || percent > 100 || !reader.take('PERCENT'))
    return 'a number from 0 to 100 and PERCENT must follow'
  /** Each storage node has one disk. */
  const index = (): number => (reader.take('IN', 'DISK') || reader.take('NODE') ? reader.takeNumber() : undefined) ?? 0
  const seconds = (): number | undefined => {
    const count = reader.take('FOR', 'INTERVAL') ? reader.takeNumber() : undefined
    const unit = reader.takeOne(...UNITS)
    return count === undefined || unit === undefined || count === 0 ? undefined : count * SECONDS[unit]
  }
  const noInterval = `FOR INTERVAL, a number and ${UNITS.join(', ')} must follow`
  if (reader.take('READ', 'REPLICA', 'FAILURE')) {
    const replica = reader.take('TO', 'ALL') || !reader.take('TO') ? null : (reader.takeLiteral() ?? null)
    const duration = seconds()
    return duration === undefined ? noInterval : { kind: 'replica-failure', percent, replica, seconds: duration }
  }
  if (reader.take('DISK', 'FAILURE')) {
    const disk = index()
    const duration = seconds()
    return duration === undefined ? noInterval : { kind: 'disk-failure', percent, index: disk, seconds: duration }
  }
  if (!reader.take('DISK', 'CONGESTION')) return 'READ REPLICA FAILURE, DISK FAILURE or DISK CONGESTION must follow'
  const msMin = reader.take('BETWEEN') ? reader.takeNumber() : undefined
  const msMax = reader.take('AND') ? reader.takeNumber() : undefined
  if (msMin === undefined || msMax === undefined || msMax < msMin || !reader.take('MILLISECONDS'))
    return 'BETWEEN ms AND ms MILLISECONDS must follow'
  const disk = index()
  const duration = seconds()
  if (duration === undefined) return noInterval
  return { kind: 'disk-congestion', percent, index: disk, msMin, msMax, seconds: duration }
}

/** @returns a query instead of `SHOW VOLUME STATUS` or `SHOW GLOBAL VARIABLES LIKE 'innodb_read_only'` */
function takeShow(reader: TokenReader): string | undefined {
  if (!reader.take('SHOW')) return undefined
  if (reader.take('VOLUME', 'STATUS')) return VOLUME_STATUS
  reader.takeOne('GLOBAL', 'SESSION')
  const isReadOnly = reader.take('VARIABLES', 'LIKE') && reader.takeLiteral()?.toLowerCase() === 'innodb_read_only'
  return isReadOnly ? SHOW_READ_ONLY : undefined
}

function editsAt(tokens: readonly Token[], i: number): readonly Edit[] {
  const [{ source, start, end }, open, close] = [tokens[i]!, tokens[i + 1], tokens[i + 2]]
  const table = AURORA_TABLE.exec(source)?.[1]
  if (table !== undefined) return [{ start, end, text: `mysql.${table.toLowerCase()}` }]
  if (READ_ONLY.test(source)) return [{ start, end, text: READ_ONLY_HERE }]
  const isVersion = source === 'AURORA_VERSION' && open?.source === '(' && close?.source === ')'
  return isVersion ? [{ start, end: close.end, text: '@@aurora_version' }] : []
}

/** @returns undefined for statements that the server runs as they are */
export function parseAuroraStatement(statement: string, quoting = DEFAULT_QUOTING): AuroraStatement | undefined {
  const tokens = [...tokensOf(statement, quoting)]
  const shown = new TokenReader(tokens)
  const query = takeShow(shown)
  // Other statements may follow.
  if (query !== undefined) return { kind: 'replaced', statement: query + statement.slice(shown.end) }
  const reader = new TokenReader(tokens)
  if (reader.take('ALTER', 'SYSTEM')) {
    const fault = parseFault(reader)
    if (typeof fault === 'string') return invalid(fault)
    const isEnd = reader.peek() === undefined || reader.peek()?.source === ';'
    return isEnd ? { kind: 'fault', fault } : invalid('nothing else can follow')
  }
  const edits = tokens.flatMap((_, i) => editsAt(tokens, i))
  const replaced = applyEdits(statement, tokens, edits)
  return replaced === undefined ? undefined : { kind: 'replaced', statement: replaced }
}

/** Whether a statement may be one of these. They are short. */
export const mayBeAuroraStatement = (statement: string): boolean =>
  /\bvolume\b.*\bstatus|\balter\b.*\bsystem|replica_host_status|innodb_read_only|aurora_(?:version|global)/is.test(
    statement,
  )
