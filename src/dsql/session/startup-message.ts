/** Reads and checks the StartupMessage: user, database and parameters. */
import {
  encodeNegotiation,
  PROTOCOL_VERSION,
  readStartupParameters,
  versionOf,
} from '../../engine/postgres/wire/handshake.ts'
import { notSupported, sqlError } from '../rules/errors.ts'
import { DATABASE } from '../rules/limits.ts'
import { checkParameter } from '../rules/session-parameters.ts'

export interface Startup {
  readonly user: string
  /** Parameters of the session, by their names in lower case. */
  readonly parameters: ReadonlyMap<string, string>
  /** NegotiateProtocolVersion, if the client has asked for more than version 3.0. */
  readonly negotiation: Buffer | undefined
}

/** Reads the field `options`: `-c name=value` or `--name=value`, with backslashes before spaces. */
function parseOptions(options: string): [string, string][] {
  const words = (options.match(/(?:\\.|[^\s\\])+/gs) ?? []).map((word) => word.replace(/\\(.)/gs, '$1'))
  const settings: [string, string][] = []
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const [, name, value] = /^-[c-]([^=]+)=(.*)$/s.exec(word === '-c' ? `-c${words.shift() ?? ''}` : word) ?? []
    if (name === undefined || value === undefined) throw notSupported(`option "${word}" not supported`)
    settings.push([name.replaceAll('-', '_'), value])
  }
  return settings
}

/** @param packet without its length. @throws SqlStateError, ProtocolError */
export function parseStartup(packet: Buffer): Startup {
  const { major, minor } = versionOf(packet)
  if (major << 16 !== PROTOCOL_VERSION)
    throw notSupported(`unsupported frontend protocol ${major}.${minor}: server supports 3.0 to 3.0`)
  const fields = readStartupParameters(packet)
  const take = (name: string): string => {
    const value = fields.get(name) ?? ''
    fields.delete(name)
    return value
  }

  const user = take('user')
  if (user === '') throw sqlError('28000', 'no PostgreSQL user name specified in startup packet')
  const database = take('database') || user
  if (database !== DATABASE)
    throw sqlError('3D000', `database "${database}" does not exist`, { hint: `The only database is "${DATABASE}".` })
  if (!/^(?:|false|off|no|0)$/i.test(take('replication'))) throw notSupported('replication not supported')
  const extensions = [...fields.keys()].filter((name) => name.startsWith('_pq_.'))
  for (const name of extensions) fields.delete(name)

  const parameters = new Map<string, string>()
  for (const [name, value] of [...parseOptions(take('options')), ...fields]) {
    checkParameter(name, value)
    parameters.set(name.toLowerCase(), value)
  }
  const asksForMore = minor > 0 || extensions.length > 0
  return { user, parameters, negotiation: asksForMore ? encodeNegotiation(extensions) : undefined }
}
