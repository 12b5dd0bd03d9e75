/** Gives a connection the state of a session, and what its next command needs: prepared statements and substituted values. */

import { hexLiteral, identifier } from '../sql/quoting.ts'
import { CAPABILITY, COMMAND, commandPacket, preparePacket } from '../wire/messages.ts'
import { statementIdOf } from '../wire/statement-commands.ts'
import { clientError, ReplayFailed, ServerLost } from './client-errors.ts'
import { raiseAgain } from './diagnostics.ts'
import { type Step, TRACKING_ASSIGNMENTS } from './inspection.ts'
import { keepDefaults } from './login-defaults.ts'
import { type Request, soleAction } from './request.ts'
import type { MysqlConnection, OwnResponse, Tenancy } from './server-connection.ts'
import { isAscii, type ParseContext, type PreparedText, type SessionState } from './session-state.ts'
import { applyEdits, type SessionValue, type Substitution, standInFor } from './substitutions.ts'

/** The server reports schemas and roles in UTF-8, but reads them in the client's character set. */
const READ_UTF8 = 'SET character_set_client = utf8mb4'

const useSchema = (schema: string): Buffer => commandPacket(COMMAND.initDatabase, Buffer.from(schema, 'latin1'))
const failsCommand = (response: OwnResponse): void => void response.check()
const mayFail = (): void => {}

/** Notes that a borrowed connection has the session's state, because it has changed there. */
export function recordState(state: SessionState, server: MysqlConnection): void {
  const tenancy = state.tenancyOn(server)
  if (tenancy === undefined) return
  tenancy.version = tenancy.missingSchema === state.schema ? -1 : state.version
  tenancy.characteristics = state.characteristics
  server.schema = state.schema
  server.roles = state.roles
  server.allowsMultiStatements = state.allowsMultiStatements
}

function stateSteps(state: SessionState, server: MysqlConnection, tenancy: Tenancy, onSchema: Step[1]): Step[] {
  const { schema, roles, allowsMultiStatements } = state
  const steps: Step[] = []
  if (!isAscii(`${schema}${roles}`)) steps.push([READ_UTF8])
  if (server.roles !== roles) steps.push([`SET ROLE ${roles}`])
  // A reset keeps the schema, but not its collation. This also refreshes the privileges on it.
  if (schema !== null) steps.push([useSchema(schema), onSchema])
  if (server.allowsMultiStatements !== allowsMultiStatements) {
    const isOn = allowsMultiStatements ?? (server.capabilities & CAPABILITY.multiStatements) !== 0
    steps.push([commandPacket(COMMAND.setOption, Buffer.of(isOn ? 0 : 1, 0))])
  }
  const assignments = Array.from(state.values, ([target, { literal }]) => `${target} = ${literal}`)
  steps.push([`SET ${[...state.inherited.values(), ...assignments, TRACKING_ASSIGNMENTS].join(', ')}`])
  for (const name of tenancy.named.keys())
    if (!state.named.has(name) && tenancy.named.delete(name))
      steps.push([`DEALLOCATE PREPARE ${identifier(name)}`, mayFail])
  return steps
}

/** Wraps steps so that they run with the schema and the settings that a statement was first prepared with. */
function inContext(context: ParseContext, current: ParseContext, steps: readonly Step[]): readonly Step[] {
  const changesSchema = context.schema !== null && context.schema !== current.schema
  if (!changesSchema && context.assignments === current.assignments) return steps
  if (changesSchema && current.schema === null) throw clientError('NoDatabase', 'No database selected')
  const enter = ({ schema, assignments }: ParseContext, onSchema?: Step[1]): Step[] => [
    ...(changesSchema ? ([[READ_UTF8], [useSchema(schema!), onSchema]] as const) : []),
    [`SET ${assignments}`],
  ]
  return [...enter(context, failsCommand), ...steps, ...enter(current)]
}

const serverText = ({ text, analysis }: PreparedText): string => analysis.rewritten ?? text!

function binarySteps(state: SessionState, tenancy: Tenancy, { type, statement }: Request): readonly Step[] {
  if (statement === undefined || type === COMMAND.prepare || tenancy.statements.has(statement.id)) return []
  const keep = (response: OwnResponse): void =>
    void tenancy.statements.set(statement.id, { id: statementIdOf(response.check().bytes), types: undefined })
  return inContext(statement.context, state.context, [
    [preparePacket(Buffer.from(serverText(statement), 'latin1')), keep],
  ])
}

function namedSteps(state: SessionState, tenancy: Tenancy, { analysis }: Request): readonly Step[] {
  const actions = analysis.statements.map(({ action }) => action)
  // A procedure can execute any of them.
  const needsAll = actions.some(({ is }) => is === 'call' || is === 'opaque')
  const firstUses = new Map(
    actions.flatMap((action) => ('name' in action ? [[action.name, action.is] as const] : [])).reverse(),
  )
  return [...(needsAll ? state.named : firstUses).keys()].flatMap((name): readonly Step[] => {
    const [statement, use] = [state.named.get(name), firstUses.get(name)]
    if (statement === undefined || tenancy.named.get(name) === statement || use === 'prepare') return []
    // Its tables may be gone.
    if (use === 'deallocate' && !needsAll)
      return [[`PREPARE ${identifier(name)} FROM 'DO 0'`, () => tenancy.named.set(name, {})]]
    const keep = ({ error }: OwnResponse): void => {
      if (error === undefined) tenancy.named.set(name, statement)
      else if (use === 'execute') throw error
    }
    const variable = standInFor('statement')
    return inContext(statement.context, state.context, [
      [`SET ${variable} = ${hexLiteral(serverText(statement))}`],
      [`PREPARE ${identifier(name)} FROM ${variable}`, keep],
    ])
  })
}

/** Returns the substitutions of a command, and of the named statements that it executes. */
export function substitutionsOf(state: SessionState, { analysis }: Request): readonly Substitution[] {
  if (state.named.size === 0) return analysis.substitutions
  const names = new Set(analysis.statements.flatMap(({ action }) => (action.is === 'execute' ? action.name : [])))
  return analysis.substitutions.concat(
    [...names].flatMap((name) => state.named.get(name)?.analysis.substitutions ?? []),
  )
}

function readsDiagnostics({ analysis }: Request): boolean {
  const { is } = analysis.statements[0]!.action
  return is === 'warnings' || is === 'diagnostics'
}

/** Raises the condition that a command reads. That is then the only one, so the command is changed to read number 1. */
function diagnosticsStep(state: SessionState, request: Request): Step {
  const { analysis, text } = request
  const { action } = analysis.statements[0]!
  const read = action.is === 'diagnostics' ? action.condition : undefined
  const renumber = (): void => {
    if (read !== undefined)
      request.analysis = { ...analysis, rewritten: applyEdits(analysis.rewritten ?? text!, [{ ...read, text: '1' }]) }
  }
  return [raiseAgain(state, read), renumber]
}

/** Whether a command can be sent at once. Hot path. */
export function isReady(state: SessionState, server: MysqlConnection, request: Request): boolean {
  const tenancy = state.tenancyOn(server)
  if (tenancy?.version !== state.version || tenancy.characteristics !== state.characteristics) return false
  const { type, statement, analysis } = request
  if (statement !== undefined && type !== COMMAND.prepare && !tenancy.statements.has(statement.id)) return false
  if (readsDiagnostics(request) && server.diagnostics !== state.diagnostics) return false
  if (substitutionsOf(state, request).length > 0) return false
  // `PREPARE` may take its text from a variable.
  if (state.staleValues.size > 0 && analysis.statements[0]!.action.is === 'prepare') return false
  return state.named.size === 0 || namedSteps(state, tenancy, request).length === 0
}

function requestSteps(
  state: SessionState,
  tenancy: Tenancy,
  request: Request,
  literalOf: (value: SessionValue) => string | number,
): Step[] {
  const steps = [...binarySteps(state, tenancy, request), ...namedSteps(state, tenancy, request)]
  const assignments = new Set(
    substitutionsOf(state, request).map(({ variable, value }) => `${variable} = ${literalOf(value)}`),
  )
  if (assignments.size > 0) steps.push([`SET ${[...assignments].join(', ')}`])
  return steps
}

/**
 * Takes one round trip, unless global values have changed. The command is not sent with it, as it would run even after an error. The state must not be stale.
 * Steps without a function for their response must succeed.
 * @param request undefined: only the state is needed
 * @throws ReplayFailed @throws ClientError if only this command cannot run @throws ServerLost
 */
export async function replay(
  state: SessionState,
  server: MysqlConnection,
  request: Request | undefined,
  literalOf: (value: SessionValue) => string | number,
): Promise<void> {
  const own = state.tenancyOn(server)
  const tenancy: Tenancy = own ?? {
    owner: state.connections,
    version: -1,
    hasDefaults: false,
    createdTables: 0,
    characteristics: '',
    statements: new Map(),
    named: new Map(),
  }
  const forRequest = request === undefined ? [] : requestSteps(state, tenancy, request, literalOf)
  const forDiagnostics = request !== undefined && readsDiagnostics(request) ? [diagnosticsStep(state, request)] : []
  const onSchema = ({ error }: OwnResponse): void => {
    if (error === undefined) return
    // Another session has dropped the schema, or revoked access to it. The client can still choose another.
    tenancy.missingSchema = state.schema
    tenancy.version = -1
    if (request === undefined || soleAction(request.analysis)?.is !== 'use') throw error
  }
  const steps: Step[] =
    own === undefined && server.tenancy !== 'clean' ? [[commandPacket(COMMAND.resetConnection)]] : []
  const defaultsAt = tenancy.hasDefaults || state.defaults === undefined ? undefined : steps.length
  if (defaultsAt !== undefined) steps.push([state.defaults!.query, mayFail])
  if (tenancy.version !== state.version) steps.push(...stateSteps(state, server, tenancy, onSchema))
  steps.push(...forRequest)
  if (!state.isInTransaction && (steps.length > 0 || tenancy.characteristics !== state.characteristics)) {
    if (tenancy.characteristics !== '' && tenancy.characteristics !== state.characteristics)
      steps.push(['ROLLBACK AND NO CHAIN NO RELEASE'])
    for (const statement of state.characteristicStatements) steps.push([statement])
  }
  steps.push(...forDiagnostics)
  tenancy.missingSchema = undefined
  server.setTenancy(tenancy)
  const responses = await server.run(steps.map(([command]) => command))
  if (responses.some(({ error }) => error?.is('Shutdown'))) throw new ServerLost()
  const failed = responses.find(({ error }, i) => error !== undefined && steps[i]![1] === undefined)?.error
  if (failed !== undefined)
    throw new ReplayFailed(
      clientError('Aborted', `The proxy cannot restore the state of the session: ${failed.message}`).payload,
    )
  recordState(state, server)
  if (defaultsAt !== undefined) {
    tenancy.version = -1
    const mustRepeat = await keepDefaults(state, server, responses[defaultsAt]!)
    tenancy.hasDefaults = true
    // Statements were prepared with the wrong values.
    if (mustRepeat) return replay(state, server, request, literalOf)
    tenancy.version = state.version
  }
  for (const [i, response] of responses.entries()) steps[i]![1]?.(response)
}
