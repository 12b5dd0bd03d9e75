/** Finds the state that sessions start with: what the handshake, `init_connect` and `InitQuery` set, all of which a reset removes. */
import type { ProgramCatalog } from '../stored-programs/program-catalog.ts'
import { EFFECT } from '../stored-programs/program-effects.ts'
import { DEFAULT_QUOTING } from '../wire/lexer.ts'
import { COMMAND, commandPacket, HEADER_BYTES, OK } from '../wire/messages.ts'
import { readResultEnd } from '../wire/result-end.ts'
import { clientError } from './client-errors.ts'
import { inspect, readStatus } from './inspection.ts'
import { ProgramUses } from './program-uses.ts'
import { analyze, splitStatements } from './query-analysis.ts'
import { type MysqlConnection, selectBytes } from './server-connection.ts'
import { type InitialState, PARSE_SETTINGS, SessionState } from './session-state.ts'
import {
  CASCADE_TRIGGERS,
  CommandTracker,
  markSetting,
  markVariable,
  TRACKING,
  UNKNOWN_STATE,
} from './state-tracking.ts'
import { isPlainName } from './statement-effects.ts'
import { CONSISTENCY_VARIABLE } from './substitutions.ts'

/** The variables whose session values differ from the global ones without a `SET`. */
const NOT_ASSIGNED = /^(?:(?:character_set|collation)_database|gtid_\w+|max_user_connections|session_track_\w+)$/

/** The settings by which the pool follows and routes transactions. */
const TRANSACTION_SETTINGS = ['autocommit', 'transaction_isolation', 'completion_type']
/** The statements of `init_connect` that leave only what a replay restores, apart from their locks and stored programs. */
const REPLAYABLE = /^(?:set|select|change|call|use|role|end)$/

const leavesState = (cause: string) =>
  clientError('Aborted', `The proxy's InitQuery may only set variables, but leaves ${cause}`)

async function runInitQuery(state: SessionState, server: MysqlConnection, initQuery: string): Promise<void> {
  const sql = Buffer.from(initQuery).toString('latin1')
  for (const tokens of splitStatements(sql, DEFAULT_QUOTING)) {
    // Joined without comments, of which an executable one may enclose only a part.
    const text = tokens
      .map(({ start, end }, i) => (start === tokens[i - 1]?.end ? '' : ' ') + sql.slice(start, end))
      .join('')
    const analysis = analyze(text, state.quotingOf(text))
    const tracker = new CommandTracker(state, undefined, { analysis, text })
    const { bytes, error } = (await server.run([analysis.rewritten ?? text]))[0]!
    if (error !== undefined) throw clientError('Aborted', `The proxy's InitQuery failed: ${error.message}`)
    if (bytes[HEADER_BYTES] === OK) tracker.endResult(readResultEnd(bytes, 0, bytes.length, server.capabilities), 0)
    await inspect(state, server)
  }
  const cause = state.isInTransaction ? 'an open transaction' : state.pins.cause
  if (cause !== undefined) throw leavesState(cause)
}

/** Marks the variables that stored programs have set. No tracker was on during `init_connect`, so settings are found by comparison. */
async function markProgramValues(
  state: SessionState,
  server: MysqlConnection,
  uses: ProgramUses,
  catalog: ProgramCatalog,
): Promise<void> {
  const effects = uses.effectsIn(catalog, ~0)
  if (!uses.isExplainedBy(effects)) throw leavesState(UNKNOWN_STATE)
  if (effects.flags & (EFFECT.pins | EFFECT.takesLocks) || !effects.variables.every(isPlainName))
    state.pins.set(UNKNOWN_STATE)
  for (const name of effects.variables.filter(isPlainName)) markVariable(state, name)
  if ((effects.flags & EFFECT.runsSet) === 0) return
  const [global, session] = await server.run(['SHOW GLOBAL VARIABLES', 'SHOW SESSION VARIABLES'])
  const defaults = new Map(global!.rows().map(([name, value]) => [name, value]))
  for (const [name, value] of session!.rows())
    if (defaults.has(name) && defaults.get(name) !== value && !NOT_ASSIGNED.test(name!)) markSetting(state, name!)
}

/** @param server has just logged in @throws ClientError */
export async function readInitialState(
  server: MysqlConnection,
  series: number,
  database: string,
  initQuery: string,
  runsInitConnect: boolean,
  readCatalog: (state: SessionState) => Promise<ProgramCatalog>,
): Promise<InitialState> {
  if (database !== '') await server.query(commandPacket(COMMAND.initDatabase, Buffer.from(database, 'latin1')))
  const facts = ['DATABASE()', runsInitConnect ? '@@init_connect' : "''", series >= 9.7 ? `@@${CASCADE_TRIGGERS}` : '0']
  const [schema = null, initConnect, cascadesFireTriggers] = (await server.query(selectBytes(...facts))).rows()[0]!
  const state = new SessionState({
    series,
    status: 0,
    schema,
    roles: server.roles!,
    values: new Map(),
    tracking: {},
    consistency: undefined,
  })
  for (const name of [...PARSE_SETTINGS, ...TRANSACTION_SETTINGS, 'character_set_results', ...Object.keys(TRACKING)])
    markSetting(state, name)
  // Each assignment raises a warning.
  if (cascadesFireTriggers === '1') markSetting(state, CASCADE_TRIGGERS)
  await inspect(state, server)
  await readStatus(state, server)
  if (initQuery !== '') await runInitQuery(state, server, initQuery)
  const chosen = state.consistency
  for (const { action, variables = [], locks = [], pin } of initConnect?.trim()
    ? analyze(initConnect, DEFAULT_QUOTING).statements
    : []) {
    if (pin !== undefined || state.isInTransaction || locks.length > 0 || !REPLAYABLE.test(action.is))
      state.pins.set(UNKNOWN_STATE)
    for (const name of variables) markVariable(state, name)
    if (action.is === 'set') for (const name of action.settings) if (!(name in TRACKING)) markSetting(state, name)
    if (action.is === 'set' && action.consistency !== undefined) markSetting(state, CONSISTENCY_VARIABLE)
    if (initConnect && !(action.is === 'set' && action.isLocal)) {
      state.programUses ??= new ProgramUses()
      state.programUses.add({ sql: initConnect, schema, quoting: DEFAULT_QUOTING })
    }
  }
  if (state.programUses !== undefined)
    await markProgramValues(state, server, state.programUses, await readCatalog(state))
  if (/transaction/i.test(initConnect ?? '')) markSetting(state, 'transaction_read_only')
  await inspect(state, server)
  const { status, roles, values, tracking } = state
  // An administrator has the server's empty default, and so the endpoint's level.
  const consistency = chosen ?? (state.consistency === 'off' ? undefined : state.consistency)
  return {
    series,
    status,
    schema: state.schema,
    roles,
    values,
    tracking,
    consistency,
    isPinned: state.pins.cause !== undefined,
  }
}
