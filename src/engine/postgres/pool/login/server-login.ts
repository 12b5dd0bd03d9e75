/** Logs in to a server over TLS. */
import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { readBytes } from '../../../../ipc/frames.ts'
import { PoolError, type ServerTarget } from '../../../interface/pool-protocol.ts'
import { AUTHENTICATION, readLoginMessage } from '../../wire/authentication.ts'
import { BackendError, protocolViolation } from '../../wire/errors.ts'
import { bodyOf, FieldReader, typeOf } from '../../wire/fields.ts'
import { encodeStartup } from '../../wire/handshake.ts'
import { int32, message, readErrorFields } from '../../wire/messages.ts'
import { clientFirstOf, NONCE_BYTES, type Salting, SCRAM, ScramClient, type ScramKeys } from '../../wire/scram.ts'
import { SSL_REQUEST } from '../../wire/startup-requests.ts'
import { md5Response } from './md5.ts'
import {
  fatal,
  INSUFFICIENT_PRIVILEGE,
  INVALID_AUTHORIZATION,
  INVALID_PASSWORD,
  needsIamRole,
  permanent,
  TOO_MANY_CONNECTIONS,
  TokensNotAccepted,
} from './refusals.ts'

export interface LoggedInServer {
  /** The TLS socket after ReadyForQuery, without listeners. */
  readonly socket: Socket
  /** The values of ParameterStatus, in Latin-1. */
  readonly parameters: ReadonlyMap<string, string>
  /** The body of BackendKeyData. */
  readonly key: Buffer
}

export interface ScramAttempt {
  readonly keys: ScramKeys
  /** Called if the server refuses the keys. @returns whether the next attempt will have others */
  readonly onRefused?: () => boolean
}

export type Credentials =
  /** `md5`: the hash of a secret's password, until a rotation gives the user a SCRAM verifier. */
  | { readonly method: 'scram'; md5?(): string | undefined; attempt(salting: Salting): Promise<ScramAttempt> }
  | { readonly method: 'md5'; md5(): string | undefined }
  | { readonly method: 'token' | 'certificate' }

export interface Account {
  readonly user: string
  readonly database: string
  readonly credentials: Credentials
}

/** A notice of a login trigger, or a setting, can be long. */
const RESPONSE_BYTES_MAX = 2 ** 20
/** Conflicts with recovery, exhausted resources, locks, a start or shutdown, and system errors. */
const TRANSIENT_STATES = /^(?:40|53|55P03|57|58)/

/** Messages may be translated, so errors with the same SQLSTATE are told apart by their routine. */
function isTransient({ code, fields }: BackendError, { method }: Credentials): boolean {
  // The writer soon gives the pool's role its CONNECT privilege back.
  if (code === INSUFFICIENT_PRIVILEGE) return method === 'certificate'
  if (code !== INVALID_AUTHORIZATION) return TRANSIENT_STATES.test(code)
  // The pool's token is valid, so the login server is down.
  if (fields.R === 'auth_failed') return method === 'token'
  // `pg_hba.conf` admits no users while the instance starts.
  return fields.R === 'ClientAuthentication'
}

async function receive(socket: Socket): Promise<Buffer> {
  for (;;) {
    const response = await readLoginMessage(socket, RESPONSE_BYTES_MAX)
    if (typeOf(response) === 'E') throw new BackendError(readErrorFields(response))
    if (typeOf(response) !== 'N') return response
  }
}

async function receiveRequest(socket: Socket, expected?: number): Promise<{ code: number; data: string }> {
  const request = await receive(socket)
  const code = new FieldReader(request).int32()
  if (typeOf(request) !== 'R' || code !== (expected ?? code))
    throw protocolViolation('unexpected message from the server during authentication')
  return { code, data: bodyOf(request).toString('latin1', 4) }
}

async function proveKeys(socket: Socket, attempt: (salting: Salting) => Promise<ScramAttempt>): Promise<void> {
  const nonce = randomBytes(NONCE_BYTES).toString('base64')
  const first = Buffer.from(clientFirstOf(nonce))
  socket.write(message('p', SCRAM, int32(first.length), first))
  const scram = new ScramClient(nonce, (await receiveRequest(socket, AUTHENTICATION.saslContinue)).data)
  const { keys, onRefused } = await attempt(scram.salting)
  socket.write(message('p', Buffer.from(scram.clientFinal(keys))))
  try {
    scram.checkServer((await receiveRequest(socket, AUTHENTICATION.saslFinal)).data, keys)
  } catch (cause) {
    const hasOthers = cause instanceof BackendError && cause.code === INVALID_PASSWORD && onRefused?.()
    throw hasOthers ? new Error('the server has refused one version of the secret', { cause }) : cause
  }
}

export async function sendCredentials(
  socket: Socket,
  { name, token }: Pick<ServerTarget, 'name' | 'token'>,
  { user, credentials }: Account,
): Promise<void> {
  const { code, data } = await receiveRequest(socket)
  if (code === AUTHENTICATION.ok) return
  const { method } = credentials
  const md5 = code === AUTHENTICATION.md5 && 'md5' in credentials ? credentials.md5?.() : undefined
  if (method === 'token' && token === null) throw new TokensNotAccepted(name)
  if (method === 'scram' && code === AUTHENTICATION.sasl) await proveKeys(socket, credentials.attempt)
  else if (md5 !== undefined) socket.write(message('p', md5Response(md5, Buffer.from(data, 'latin1'))))
  else if (method === 'token' && code === AUTHENTICATION.password) socket.write(message('p', token!))
  else if (method === 'token') throw needsIamRole(user)
  else throw fatal(INVALID_AUTHORIZATION, `the server does not accept ${method} authentication for user "${user}"`)
  await receiveRequest(socket, AUTHENTICATION.ok)
}

async function untilReady(socket: Socket): Promise<LoggedInServer> {
  const parameters = new Map<string, string>()
  let key: Buffer | undefined
  for (let response = await receive(socket); typeOf(response) !== 'Z'; response = await receive(socket)) {
    if (typeOf(response) === 'K') key = bodyOf(response)
    if (typeOf(response) !== 'S') continue
    const [name = '', value = ''] = bodyOf(response).toString('latin1').split('\0')
    parameters.set(name, value)
  }
  if (key === undefined) throw protocolViolation('the server has sent no BackendKeyData')
  return { socket, parameters, key }
}

/** @throws PoolError `LoginRefused` if the refusal is permanent; any other error if a retry can help */
export async function logInToServer(
  socket: Socket,
  target: ServerTarget,
  account: Account,
  parameters: Iterable<readonly [string, string]>,
): Promise<LoggedInServer> {
  const { user, database, credentials } = account
  socket.write(SSL_REQUEST)
  if ((await readBytes(socket, 1)).toString() !== 'S') throw new Error('the server does not accept TLS')
  const secure = target.startTls(socket, credentials.method === 'certificate')
  // The next read reports the error.
  const onError = (): void => {}
  secure.on('error', onError)
  try {
    secure.write(encodeStartup(new Map(parameters).set('user', user).set('database', database)))
    await sendCredentials(secure, target, account)
    const server = await untilReady(secure)
    secure.off('error', onError)
    return server
  } catch (error) {
    secure.destroy()
    if (!(error instanceof BackendError)) throw error
    if (error.code === TOO_MANY_CONNECTIONS) throw new PoolError('TooManyClients', error.message, { cause: error })
    throw isTransient(error, credentials) ? error : permanent(error)
  }
}
