/**
 * A session keeps the global values of its login, whereas a reset gives a connection the current ones. Each replay therefore reads the
 * connection's values, and the session assigns those that differ from then on.
 */

import { hexLiteral } from '../sql/quoting.ts'
import { clientError, ReplayFailed } from './client-errors.ts'
import { type MysqlConnection, type OwnResponse, selectBytes } from './server-connection.ts'
import { type LoginDefaults, type SessionState, settingTarget } from './session-state.ts'

/** The variables that are not compared, as each lengthens every replay. */
const EXEMPT = [
  // The pool keeps these by other means.
  /^(?:character_set|collation)_(?:client|connection|results|database)$|^(?:session_track|gtid|aurora)_/,
  /^(?:sql_mode|autocommit|transaction_isolation|completion_type|enable_cascade_triggers)$/,
  // Memory, threads and query plans.
  /(?<!max_join|max_heap_table)_size$|_threads$|memory|^optimizer_|secondary_engine|^select_into_|^myisam_|_tmpdir$|^internal_tmp/,
  /^(?:big_tables|eq_range_index_dive_limit|max_seeks_for_key|max_length_for_sort_data|low_priority_updates)$/,
  // Logs, replication and the network connection.
  /^(?:binlog|rbr|net)_|^(?:wait|interactive)_timeout$|^transaction_write_set/,
  /^(?:long_query_time|min_examined_row_limit|sql_log_off|profiling|max_user_connections)$/,
  // The administrator's rules for which DDL is refused. Users cannot set them.
  /^(?:sql_require_primary_key|innodb_strict_mode)$/,
]

/** The session is the default scope, and naming it costs the server a tenth more. */
const selectValues = (scope: 'GLOBAL' | 'SESSION', names: readonly string[]): string =>
  selectBytes(`JSON_ARRAY(${names.map((name) => (scope === 'GLOBAL' ? `@@GLOBAL.${name}` : `@@${name}`))})`)

const jsonOf = (response: OwnResponse): string => response.rows()[0]![0] ?? '[]'

/** Splits a JSON array without parsing its numbers, which have up to 64 bits. */
const itemsOf = (json: string): readonly string[] => json.match(/"(?:[^"\\]|\\.)*"|[\w.+-]+/g) ?? []
const literalOf = (item: string): string => (item[0] === '"' ? `_utf8mb4 ${hexLiteral(JSON.parse(item))}` : item)

/** Returns the names that a server has with session scope. Before MySQL 9, no table shows scopes. */
async function withSessionScope(server: MysqlConnection, names: readonly string[]): Promise<string[]> {
  const responses = await server.run(names.map((name) => `DO ${settingTarget(name)}`))
  const isAbsent = ({ error }: OwnResponse) => error?.is('WrongScope') || error?.is('UnknownVariable')
  return names.filter((_, i) => !isAbsent(responses[i]!) && responses[i]!.check())
}

export class DefaultsReader {
  readonly #namesByVersion = new Map<string, readonly string[]>()

  /** @throws ClientError @throws ServerLost */
  async read(server: MysqlConnection, version: string): Promise<LoginDefaults> {
    const known = this.#namesByVersion.get(version)
    const names = known ?? (await this.#list(server))
    const [response] = await server.run([selectValues('GLOBAL', names)])
    // A plugin was uninstalled.
    if (known !== undefined && response!.error?.is('UnknownVariable')) {
      this.#namesByVersion.delete(version)
      return this.read(server, version)
    }
    const source = { instance: server.target.name, json: jsonOf(response!) }
    this.#namesByVersion.set(version, names)
    return { names, query: selectValues('SESSION', names), source }
  }

  async #list(server: MysqlConnection): Promise<string[]> {
    const [, listed] = await server.run([
      'SET sql_select_limit = 100000, character_set_results = NULL, sql_big_selects = ON',
      'SHOW GLOBAL VARIABLES',
    ])
    const names = listed!.rows().map(([name]) => name!)
    return withSessionScope(
      server,
      names.filter((name) => /^\w+$/.test(name) && !EXEMPT.some((each) => each.test(name))),
    )
  }
}

/** Leaves out the variables that a server of another version, or with other plugins, lacks. */
async function narrowTo(server: MysqlConnection, { names: all, source }: LoginDefaults): Promise<LoginDefaults> {
  const names = await withSessionScope(server, all)
  const items = itemsOf(source?.json ?? '').filter((_, i) => names.includes(all[i]!))
  return {
    names,
    query: selectValues('SESSION', names),
    source: source && { ...source, json: `[${items.join(', ')}]` },
  }
}

/**
 * Adds the login's values that a connection lacks to `state.inherited`.
 * @param response that of `LoginDefaults.query`
 * @returns whether the replay has to be repeated
 * @throws ClientError @throws ServerLost
 */
export async function keepDefaults(
  state: SessionState,
  server: MysqlConnection,
  response: OwnResponse,
): Promise<boolean> {
  const lacksVariable = response.error?.is('UnknownVariable') === true
  if (lacksVariable) state.defaults = await narrowTo(server, state.defaults!)
  const { names, query, source } = state.defaults!
  const json = jsonOf(lacksVariable ? await server.query(query) : response)
  const instance = server.target.name
  if (source === undefined) state.defaults = { names, query, source: { instance, json } }
  if (source === undefined || source.json === json) return lacksVariable
  const current = itemsOf(json)
  const changed = itemsOf(source.json).flatMap((item, i) => {
    const [name, target] = [names[i]!, settingTarget(names[i]!)]
    // No session can set this limit, and a higher one does no harm.
    const suffices = name === 'max_allowed_packet' ? Number(current[i]) >= Number(item) : current[i] === item
    if (suffices || state.values.has(target) || state.inherited.has(name)) return []
    return { name, assignment: `${target} = ${literalOf(item)}` }
  })
  if (changed.length === 0) return lacksVariable
  const responses = await server.run(changed.map(({ assignment }) => `SET ${assignment}`))
  for (const [i, { name, assignment }] of changed.entries()) {
    if (responses[i]!.error === undefined) state.inherited.set(name, assignment)
    // Another instance may always have had another value, which a direct connection to it would get as well.
    else if (instance === source.instance)
      throw new ReplayFailed(
        clientError(
          'Aborted',
          `The global value of ${name} has changed, and the proxy cannot keep the session's: reconnect`,
        ).payload,
      )
  }
  return true
}
