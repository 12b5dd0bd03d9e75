/** Reads the stale parts of a session's state from its connection. */
import type { Consistency } from '../../interface/pool-protocol.ts'
import { characterSetOf } from '../parameters/character-set.ts'
import { hexLiteral } from '../sql/quoting.ts'
import { COMMAND, collationIdOf, commandPacket, isUnsigned, readColumn } from '../wire/messages.ts'
import { readResultEnd } from '../wire/result-end.ts'
import { type MysqlConnection, type OwnResponse, selectBytes, type Tenancy } from './server-connection.ts'
import { type Diagnostics, type SessionState, settingTarget, type Value } from './session-state.ts'
import { applyReport, TOO_MANY_VARIABLES, TRACKING, UNKNOWN_STATE } from './state-tracking.ts'
import type { Statement } from './statement-effects.ts'
import { CONSISTENCY_VARIABLE, standInFor } from './substitutions.ts'

/** One command of the pool, and what to do with its response. */
export type Step = readonly [command: Buffer | string, use?: ((response: OwnResponse) => void) | undefined]

export const TRACKING_ASSIGNMENTS = Object.entries(TRACKING)
  .map(([name, value]) => `${settingTarget(name)} = ${value}`)
  .join(', ')

/** The values of a session are sent in one statement with each change of connection. */
const VALUES_BYTES_MAX = 1 << 18
/** Each costs a statement after every command with so many warnings. */
const SQLSTATES_MAX = 4
const [DOUBLE, LONGLONG, DECIMAL] = [5, 8, 246]

/** Settings that statements use up, or that collect data on the connection, with the values that leave nothing behind. */
const NOT_REPLAYED = new Map([
  ['insert_id', /^0$/],
  ['gtid_next', /^AUTOMATIC$/],
  ['profiling', /^0$/],
  ['optimizer_trace', /enabled=off/],
  ...['rand_seed1', 'rand_seed2', 'pseudo_thread_id', 'collation_database'].map((name) => [name, /^$/] as const),
])

function variableLiteral(text: string | null, column: Buffer, collation: string): string {
  const { type } = readColumn(column, 'latin1')
  if (type === LONGLONG) return `CAST(${text} AS ${isUnsigned(column) ? 'UNSIGNED' : 'SIGNED'})`
  if (type === DOUBLE) return text === null ? 'NULL + 0e0' : /e/i.test(text) ? text : `${text}e0`
  if (type === DECIMAL) return text?.includes('.') ? text : `CAST(${text} AS DECIMAL(65))`
  const string =
    text === null
      ? `CONVERT(NULL USING ${characterSetOf(collation)})`
      : `_${characterSetOf(collation)} ${hexLiteral(text)}`
  return `${string} COLLATE \`${collation}\``
}

function settingLiteral(target: string, text: string | null, column: Buffer): string {
  if (text === null) return 'NULL'
  // Its name omits the collation, which clients see in column definitions.
  if (target === settingTarget('character_set_results')) return `${collationIdOf(column)}`
  if ([LONGLONG, DOUBLE].includes(readColumn(column, 'latin1').type)) return text
  return /^[\w,:=+/ -]*$/.test(text) ? `_ascii'${text}'` : `_utf8mb4 ${hexLiteral(text)}`
}

function store(state: SessionState, target: string, value: Value): void {
  const name = target.slice(settingTarget('').length)
  const isSetting = target === settingTarget(name)
  const harmless = isSetting ? NOT_REPLAYED.get(name) : undefined
  if (harmless !== undefined) state.pins.set(`the setting ${name}`, !harmless.test(value.text ?? ''))
  else if (isSetting && name in TRACKING) state.tracking = { ...state.tracking, [name]: value.text ?? '' }
  else if (isSetting && name === CONSISTENCY_VARIABLE) state.consistency = (value.text || 'off') as Consistency
  else {
    state.setValue(target, value)
    // Even an unchanged value is replayed, in case a program on the session's other connection has changed it unnoticed.
    state.version++
  }
}

/** Each value is selected three times: for its type, its bytes and its collation. */
function readValues(state: SessionState, targets: readonly string[], areSettings: boolean): Step {
  const columns = targets.map(
    (each) => `${each} AS t, CAST(${each} AS BINARY) AS v, CAST(COLLATION(${each}) AS BINARY) AS c`,
  )
  const keptBytes = [...state.values].reduce(
    (sum, [target, { text }]) => sum + (state.staleValues.has(target) ? 0 : (text?.length ?? 0)),
    0,
  )
  const fits = areSettings
    ? ''
    : ` FROM DUAL WHERE LENGTH(CONCAT_WS(X'', ${targets.map((each) => `CAST(${each} AS BINARY)`)})) <= ${VALUES_BYTES_MAX - keptBytes}`
  const use = (response: OwnResponse): void => {
    const [row] = response.rows()
    const definitions = response.payloads('column')
    for (const [i, target] of targets.entries()) {
      state.pins.set(TOO_MANY_VARIABLES, row === undefined, target)
      const text = row?.[3 * i + 1] ?? null
      const column = definitions[3 * i]!
      const literal = areSettings
        ? settingLiteral(target, text, column)
        : variableLiteral(text, column, row?.[3 * i + 2] ?? 'binary')
      store(state, target, { text, literal })
    }
  }
  return [`SELECT ${columns.join(', ')}${fits} LIMIT 1`, use]
}

/** Reads all that needs no type in one query. It has to be the first, as each query changes `FOUND_ROWS()`. */
function readFunctions(state: SessionState, server: MysqlConnection): Step[] {
  const { stale, pins } = state
  const reads: (readonly [expression: string, use: (value: string) => void])[] = []
  const losesCount = Number.isNaN(state.foundRows.count) && state.hasLastQueryOn(server)
  if (stale.has('foundRows') || losesCount)
    reads.push([
      'FOUND_ROWS()',
      (count) => {
        state.foundRows.count = Number(count)
      },
    ])
  if (stale.has('insertId'))
    reads.push(['LAST_INSERT_ID()', (text) => state.setValue(settingTarget('last_insert_id'), { text, literal: text })])
  if (stale.has('roles')) reads.push(['CURRENT_ROLE()', (roles) => state.setRoles(roles)])
  if (stale.has('schema')) reads.push(['DATABASE()', (schema) => state.setSchema(schema || null)])
  if (stale.has('locks'))
    for (const name of pins.locks)
      reads.push([
        `IS_USED_LOCK('${name}') <=> CONNECTION_ID()`,
        (isHeld) => pins.set('GET_LOCK', isHeld === '1', name),
      ])
  const use = (response: OwnResponse): void => {
    for (const [i, value] of response.rows()[0]!.entries()) reads[i]![1](value ?? '')
  }
  return reads.length === 0 ? [] : [[selectBytes(...reads.map(([expression]) => expression)), use]]
}

/** `@@timestamp` shows the clock unless it is set, so it is set if a second query gets the same value. */
function checkTimestamp(state: SessionState): Step {
  const target = settingTarget('timestamp')
  return [
    selectBytes(target),
    (response) => {
      if (response.rows()[0]![0] !== state.values.get(target)?.text)
        state.setValue(target, { text: null, literal: 'DEFAULT' })
    },
  ]
}

/** No tracker reports `CREATE TEMPORARY TABLE ... SELECT`, so a procedure's is found by the session's counter. */
function countTables({ pins }: SessionState, tenancy: Tenancy): Step {
  const use = (response: OwnResponse): void => {
    const count = Number(response.rows()[0]?.[1] ?? tenancy.createdTables)
    if (count > tenancy.createdTables) pins.set(UNKNOWN_STATE)
    tenancy.createdTables = count
  }
  return ["SHOW SESSION STATUS LIKE 'Com_create_table'", use]
}

/** Returns the steps that save the warnings: those that must precede all other queries, and those that may follow them. */
function readWarnings(diagnostics: Diagnostics): readonly [first: Step[], last: Step[]] {
  const length = diagnostics.error === undefined ? Math.min(diagnostics.warnings, SQLSTATES_MAX) : 0
  const variables = Array.from({ length }, (_, i) => standInFor(`sqlstate ${i}`))
  const show: Step = [
    'SHOW WARNINGS',
    (response) => {
      diagnostics.shown = response
    },
  ]
  const select: Step = [
    selectBytes(...variables),
    (response) => {
      diagnostics.sqlStates = response.rows()[0]!
    },
  ]
  const copies = variables.map((each, i): Step => [`GET DIAGNOSTICS CONDITION ${i + 1} ${each} = RETURNED_SQLSTATE`])
  return [[show, ...copies], length === 0 ? [] : [select]]
}

/** Gets the status and the changes that an error or an EOF has not reported. A ping leaves the warnings as they are. */
export async function readStatus(state: SessionState, server: MysqlConnection, statement?: Statement): Promise<void> {
  const { diagnostics } = server
  const { bytes } = await server.query(commandPacket(COMMAND.ping))
  applyReport(state, readResultEnd(bytes, 0, bytes.length, server.capabilities), statement)
  server.diagnostics = diagnostics
  state.stale.delete('status')
}

/** Whether the client has changed the trackers, which the pool must restore before the next statement. */
export const hasChangedTracking = ({ staleValues }: SessionState): boolean =>
  staleValues.size > 0 && Object.keys(TRACKING).some((name) => staleValues.has(settingTarget(name)))

/** Takes one round trip. If a query fails, the session stays pinned. @throws ServerLost */
export async function inspect(state: SessionState, server: MysqlConnection): Promise<void> {
  const { stale, staleValues, diagnostics } = state
  const { settings, variables } = Object.groupBy(staleValues, (target) =>
    target.startsWith('@@') ? 'settings' : 'variables',
  )
  const steps = readFunctions(state, server)
  if (settings) steps.push(readValues(state, settings, true))
  if (variables) steps.push(readValues(state, variables, false))
  if (staleValues.has(settingTarget('timestamp'))) steps.push(checkTimestamp(state))
  const tenancy = state.tenancyOn(server)
  // The query would use up a `SET TRANSACTION`.
  const mayCount = state.isInTransaction || state.characteristics === ''
  if (stale.has('tables') && tenancy !== undefined && mayCount) steps.push(countTables(state, tenancy))
  if (hasChangedTracking(state)) steps.push([`SET ${TRACKING_ASSIGNMENTS}`])
  const [first, last] = stale.has('warnings') ? readWarnings(diagnostics) : [[], []]
  const remaining = steps.length + last.length === 0 ? server.diagnostics : undefined
  steps.unshift(...first)
  steps.push(...last)
  const responses = await server.run(steps.map(([command]) => command))
  server.diagnostics = remaining
  for (const [i, response] of responses.entries()) {
    if (response.error === undefined) steps[i]![1]?.(response)
    else state.pins.set(`state that could not be read (error ${response.error.number})`)
  }
  stale.clear()
  staleValues.clear()
}
