/**
 * Verifies logins at a server, on a new connection from the client's address. So the server itself chooses the account, and applies
 * its password, lock and privileges. The same connection yields the state that the session starts with.
 */

import { hash, randomUUID } from 'node:crypto'
import type { Socket } from 'node:net'
import { type PoolClient, PoolError, type ServerRole, type ServerTarget } from '../../interface/pool-protocol.ts'
import { readOffer, type ServerOffer } from '../wire/handshake.ts'
import { ClientError } from './client-errors.ts'
import { readInitialState } from './initial-state.ts'
import { DefaultsReader } from './login-defaults.ts'
import type { ProgramCache } from './program-cache.ts'
import { ProgramState } from './program-state.ts'
import { type MysqlConnection, selectBytes } from './server-connection.ts'
import {
  type Account,
  type Connector,
  connectError,
  isRefusal,
  PASSED_CAPABILITIES,
  receiveGreeting,
  USER_LIMIT_ERRORS,
} from './server-login.ts'
import type { InitialState } from './session-state.ts'

export interface Admission {
  readonly account: Account
  /** The party that would refuse this client without TLS. */
  readonly tlsRequiredBy: 'server' | 'account' | undefined
  readonly initial: InitialState
}

/** Equal logins share one verification for this time, which bounds how long a changed password still works. */
const ADMISSION_MS = 1000
const REMEMBERED_LOGINS_MAX = 1000
/** Access to the database is denied, or it is unknown. */
const DATABASE_ERRORS = [1044, 1049]
const KILLS_OTHERS = /^GRANT [\w, ]*\b(?:CONNECTION_ADMIN|SUPER)\b[\w, ]* ON \*\.\* /

/** A `forward` endpoint has to work while the writer is down. */
const loginRole = ({ mode }: PoolClient): ServerRole =>
  mode === 'read-only' || mode === 'forward' ? 'reader' : 'writer'

/** Runs `use` on a new socket beyond the pool's limits. It is retried like any login if it throws. */
async function withSocket<T>(
  client: PoolClient,
  role: ServerRole,
  use: (socket: Socket, target: ServerTarget) => Promise<readonly [T, MysqlConnection?]>,
): Promise<T> {
  const connect = async (socket: Socket, target: ServerTarget) => {
    const [result, server] = await use(socket, target)
    return {
      result,
      connectionsMax: 0,
      reset: async () => {},
      close: () => void (server ? server.close() : socket.destroy()),
    }
  }
  const used = await client.borrow(role, {
    key: randomUUID(),
    isInternal: true,
    usesClientAddress: true,
    connect,
  })
  client.discard(used)
  return used.result
}

async function readAccount(server: MysqlConnection, name: string): Promise<Omit<Admission, 'initial'>> {
  const [grants, definition, transport] = await server.run([
    'SHOW GRANTS',
    'SHOW CREATE USER CURRENT_USER()',
    selectBytes('@@require_secure_transport'),
  ])
  // Names and comments could contain the same words.
  const clauses = definition!.error ? '' : definition!.rows()[0]![0]!.replace(/`[^`]*`|"[^"]*"|'(?:[^'\\]|\\.)*'/gs, '')
  const byAccount = / REQUIRE (\w+)/.exec(clauses)?.[1] === 'NONE' ? undefined : 'account'
  return {
    account: {
      name,
      user: server.user,
      grants: hash('sha256', grants!.rows().join('\n'), 'base64'),
      mayKillOthers: grants!.rows().some(([grant]) => KILLS_OTHERS.test(grant!)),
    },
    tlsRequiredBy: transport!.rows()[0]![0] === '0' ? byAccount : 'server',
  }
}

export class Admissions {
  readonly #recent = new Map<string, Promise<Admission>>()
  /** The latest result for each login, for when the pool's own connections fill the user's limit. */
  readonly #latest = new Map<string, Admission>()
  readonly #programs: ProgramCache
  readonly #defaults = new DefaultsReader()
  #offer: ServerOffer | undefined

  constructor(programs: ProgramCache) {
    this.#programs = programs
  }

  /** Returns the version and capabilities of the latest greeting of a server. */
  async offer(client: PoolClient): Promise<ServerOffer> {
    this.#offer ??= await withSocket(client, loginRole(client), async (socket) => [
      readOffer(await receiveGreeting(socket)),
    ])
    return this.#offer
  }

  /** Called after a statement that may have changed accounts or schemas. */
  forget(): void {
    this.#recent.clear()
  }

  /** @throws ClientError @throws PoolError */
  admit(connector: Connector): Promise<Admission> {
    const { client, request, credential, passwords } = connector
    if (client.mode === 'forward') return this.#verifyOnReader(connector)
    const login = [
      request.user,
      request.database,
      request.characterSet,
      request.isChangeOfUser,
      request.capabilities & PASSED_CAPABILITIES,
    ]
    const key = JSON.stringify([
      login,
      credential.is,
      passwords,
      client.address,
      loginRole(client),
      client.settings.initQuery,
    ])
    const recent = this.#recent.get(key)
    // The client that started the verification may disconnect.
    if (recent !== undefined)
      return recent.catch((error) =>
        error instanceof PoolError && error.code === 'Cancelled' ? this.admit(connector) : Promise.reject(error),
      )
    const admission = this.#verify(connector, loginRole(client), this.#latest.get(key))
    const expire = (): boolean => this.#recent.delete(key)
    admission.then((result) => {
      if (this.#latest.size >= REMEMBERED_LOGINS_MAX) this.#latest.clear()
      this.#latest.set(key, result)
      setTimeout(expire, ADMISSION_MS)
    }, expire)
    this.#recent.set(key, admission)
    return admission
  }

  /** Asks the writer about a database, or a grant for it, that the reader may have yet to apply. */
  async #verifyOnReader(connector: Connector): Promise<Admission> {
    try {
      return await this.#verify(connector, 'reader')
    } catch (error) {
      if (!(error instanceof ClientError && DATABASE_ERRORS.includes(error.number))) throw error
      return this.#verify(connector, 'writer').catch(() => Promise.reject(error))
    }
  }

  async #verify(connector: Connector, role: ServerRole, latest?: Admission): Promise<Admission> {
    const { client, request, credential } = connector
    let mayMakeRoom = client.mode !== 'forward'
    const outcome = await withSocket<Admission | ClientError>(client, role, async (socket, target) => {
      try {
        const { server, offer, account } = await connector.open(socket, target)
        this.#offer = offer
        const facts = await readAccount(server, account)
        const initial = await readInitialState(
          server,
          Number.parseFloat(offer.version),
          request.database,
          client.settings.initQuery,
          !facts.account.mayKillOthers,
          (state) => new ProgramState(state, this.#programs, facts.account, performance.now()).readCatalog(server),
        )
        // The session's own connection is about to take the same locks.
        if (initial.isPinned) await server.reset()
        const read = await this.#defaults.read(server, offer.version)
        const defaults = initial.isPinned ? { ...read, source: undefined } : read
        return [{ ...facts, initial: { ...initial, defaults } }, server]
      } catch (error) {
        if (!(error instanceof ClientError) || error.is('Shutdown')) throw error
        // Only a refused secret says something about the health of the target.
        if (credential.is === 'secret' && error.is('LoginRefused')) throw connectError(error)
        if (latest !== undefined && USER_LIMIT_ERRORS.includes(error.number)) return [latest]
        if (isRefusal(error) || !mayMakeRoom) return [error]
        mayMakeRoom = false
        // The pool's own connections may be what fills the server's or the user's limit.
        client.closeIdleConnections('')
        throw error
      }
    })
    if (outcome instanceof ClientError) throw outcome
    return outcome
  }
}
