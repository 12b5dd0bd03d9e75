/** Authenticates a client of the pool, and yields the credentials for its server connections. */
import { hash, randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { TLSSocket } from 'node:tls'
import type { PoolClient, SecretLogin, ServerTarget } from '../../../interface/pool-protocol.ts'
import { isServiceRole } from '../../sql/role-names.ts'
import { BackendError, ProtocolError } from '../../wire/errors.ts'
import { ITERATIONS, KEY_BYTES, type ProvenKeys, SALT_BYTES, type Verifier } from '../../wire/scram.ts'
import { askForMd5, askForScram, askForToken, completeScram } from './challenges.ts'
import { md5Hash } from './md5.ts'
import {
  CANNOT_CONNECT_NOW,
  fatal,
  INVALID_AUTHORIZATION,
  INVALID_PASSWORD,
  needsIamRole,
  OBSTACLES,
  wrongPassword,
} from './refusals.ts'
import { deriveKeys, findPassword, nextAttempt } from './secret-keys.ts'
import { type Credentials, type LoggedInServer, logInToServer } from './server-login.ts'
import { type LoginFacts, lookUpUser, lookupFailure } from './user-lookup.ts'

export type { LoggedInServer }

export interface Identity {
  /** Clients with equal keys may share server connections. */
  readonly key: string
  /** Tells the database from any other that has had its name. */
  readonly databaseKey: string
  /**
   * @param parameters those of the StartupMessage, beside user and database
   * @throws PoolError `LoginRefused` if the refusal is permanent; any other error if a retry can help
   */
  logIn(socket: Socket, target: ServerTarget, parameters: Iterable<readonly [string, string]>): Promise<LoggedInServer>
}

interface Login {
  readonly socket: Socket
  readonly client: PoolClient
  readonly user: string
  readonly database: string
}

interface Verified {
  readonly credentials: Credentials
  /** The password, hash or key that the client has proven; absent for a token. */
  readonly proof?: string | Buffer
  /** undefined if the server offers no look-ups. It then checks the user only when a connection is opened. */
  readonly facts: LoginFacts | undefined
}

/** The server truncates longer names, and a policy must be checked for the name that logs in. */
const NAME_BYTES_MAX = 63
/** A reader copies the whole template of a new database. A misspelt name is refused after this time. */
const DATABASE_WAIT_MS = { poll: 100, max: 3000 }
const OWN_NONCE = randomBytes(KEY_BYTES)
/** No proof matches it. */
const MOCK_KEY = randomBytes(KEY_BYTES)

/** Lets a user without a password look like any other. The salt is the one that a server with this nonce sends. */
function mockVerifier(user: string, nonce: Buffer): Verifier {
  const salt = hash('sha256', Buffer.concat([Buffer.from(user), nonce]), 'buffer').subarray(0, SALT_BYTES)
  return { salt, iterations: ITERATIONS, storedKey: MOCK_KEY, serverKey: MOCK_KEY }
}

const secretOf = ({ client, user }: Login): SecretLogin | undefined =>
  client.settings.logins.secrets.find((secret) => secret.user === user)

async function optionalFacts({ client, user, database }: Login): Promise<LoginFacts | undefined> {
  const facts = await lookUpUser(client, user, database)
  return typeof facts === 'string' ? undefined : facts
}

async function verifyToken({ socket, client, user }: Login): Promise<void> {
  if (!(socket instanceof TLSSocket)) throw fatal(INVALID_AUTHORIZATION, 'IAM authentication requires TLS')
  const isValid = await client.checkToken(user, await askForToken(socket))
  if (isValid === undefined)
    throw fatal(CANNOT_CONNECT_NOW, 'the IAM token cannot be verified, as the region does not respond')
  if (!isValid) throw fatal(INVALID_PASSWORD, `IAM authentication failed for user "${user}"`)
}

/** Finds which of a secret's passwords the client has. A token stands for the current one. */
async function verifySecret(
  login: Login,
  secret: SecretLogin,
): Promise<{ password?: string | undefined; proven?: ProvenKeys }> {
  const { socket, user } = login
  const { passwords, needsToken, passwordAuthType } = secret
  if (needsToken) return verifyToken(login).then(() => ({ password: passwords[0] }))
  if (passwordAuthType === 'POSTGRES_MD5') {
    const matches = await askForMd5(socket)
    return { password: passwords.find((each) => matches(md5Hash(user, each))) }
  }
  const mock = mockVerifier(user, OWN_NONCE)
  const verify = await askForScram(socket, mock)
  // A malformed proof must fail in the same way without a secret.
  if (passwords.length === 0) verify(mock)
  for (const { password, keys } of await deriveKeys(passwords, mock)) {
    const proven = verify(keys)
    if (proven !== undefined) return { password, proven }
  }
  return {}
}

/** Verifies the client before the look-up, so that strangers cause no work in the database and resume no paused cluster. */
async function withSecret(login: Login, secret: SecretLogin): Promise<Verified> {
  const { socket, user } = login
  const { password, proven } = await verifySecret(login, secret)
  if (password === undefined) throw wrongPassword(user)
  const facts = await optionalFacts(login)
  const actual = facts?.verifier
    ? await findPassword(secret.passwords, facts.verifier)
    : secret.passwords.find((each) => md5Hash(user, each) === facts?.md5)
  // A rotation changes the server's password before the secret's current version, and clients may have either.
  if (password !== secret.passwords[0] && password !== actual) throw wrongPassword(user)
  if (facts !== undefined && actual === undefined)
    throw fatal(INVALID_PASSWORD, `the database does not accept the password in the proxy's secret for user "${user}"`)
  if (proven !== undefined) completeScram(socket, proven)
  // The session follows the secret only while its client could log in again.
  const passwords = (): readonly string[] => {
    const current = secretOf(login)?.passwords ?? []
    if (secret.needsToken) return [...current, ...secret.passwords]
    return current[0] === password ? current : [password]
  }
  const md5 = (): string | undefined =>
    passwords()
      .map((each) => md5Hash(user, each))
      .find((each) => each === facts?.md5)
  return {
    facts,
    ...(!secret.needsToken && { proof: password }),
    credentials: { method: 'scram', md5, attempt: (salting) => nextAttempt(passwords(), salting) },
  }
}

async function withToken(login: Login): Promise<Verified> {
  await verifyToken(login)
  const facts = await optionalFacts(login)
  if (facts?.usesToken === false) throw needsIamRole(login.user)
  return { facts, credentials: { method: 'token' } }
}

async function asAtServer(login: Login): Promise<Verified> {
  const { socket, client, user, database } = login
  const facts = await lookUpUser(client, user, database)
  if (typeof facts === 'string') throw lookupFailure(facts)
  if (facts.requiresTls && !(socket instanceof TLSSocket))
    throw fatal(
      INVALID_AUTHORIZATION,
      `no pg_hba.conf entry for host "${client.address}", user "${user}", database "${database}", no encryption`,
    )
  if (facts.usesToken) return verifyToken(login).then(() => ({ facts, credentials: { method: 'token' } }))
  if (facts.md5 !== undefined) {
    if (!(await askForMd5(socket))(facts.md5)) throw wrongPassword(user)
    return { facts, proof: facts.md5, credentials: { method: 'md5', md5: () => facts.md5 } }
  }
  const verifier = facts.verifier ?? mockVerifier(user, facts.nonce)
  const proven = (await askForScram(socket, verifier))(verifier)
  if (proven === undefined) throw wrongPassword(user)
  completeScram(socket, proven)
  const { keys } = proven
  return { facts, proof: keys.storedKey, credentials: { method: 'scram', attempt: async () => ({ keys }) } }
}

function verify(login: Login): Promise<Verified> {
  const { client, user } = login
  if (isServiceRole(user)) throw fatal(INVALID_AUTHORIZATION, `role "${user}" is reserved`)
  const { secrets, others } = client.settings.logins
  const secret = secretOf(login)
  if (secret !== undefined) return withSecret(login, secret)
  if (others === 'database') return asAtServer(login)
  if (others === 'token') return withToken(login)
  // The challenge must not reveal which users have a secret.
  return withSecret(login, { needsToken: false, passwordAuthType: null, ...secrets[0], user, passwords: [] })
}

/** Gives a reader time to replay a CREATE DATABASE that has just been forwarded. */
async function awaitDatabase(login: Login, first: LoginFacts | undefined): Promise<LoginFacts | undefined> {
  let facts = first
  for (
    let waitedMs = 0;
    facts?.obstacle === 'noDatabase' && waitedMs < DATABASE_WAIT_MS.max;
    waitedMs += DATABASE_WAIT_MS.poll
  ) {
    await pause(DATABASE_WAIT_MS.poll)
    facts = await optionalFacts(login)
  }
  return facts
}

/**
 * Runs the exchange between the StartupMessage and AuthenticationOk, and reports a failure to `client.loginFailed`.
 * @throws BackendError for the client; PoolError; Error if the client has disconnected
 */
export async function authenticate(
  socket: Socket,
  client: PoolClient,
  userName: string,
  database: string,
): Promise<Identity> {
  const user = Buffer.from(userName).toString('utf8', 0, NAME_BYTES_MAX)
  try {
    const login = { socket, client, user, database }
    const { credentials, proof = '', facts: first } = await verify(login)
    const facts = client.mode === 'forward' ? await awaitDatabase(login, first) : first
    if (facts?.obstacle) throw OBSTACLES[facts.obstacle](user, database)
    return {
      key: JSON.stringify([
        user,
        database,
        credentials.method,
        hash('sha256', proof),
        facts?.roleId,
        facts?.databaseId,
        facts?.defaults,
      ]),
      databaseKey: `${facts?.databaseId} ${database}`,
      logIn: (server, target, parameters) => logInToServer(server, target, { user, database, credentials }, parameters),
    }
  } catch (cause) {
    const error = cause instanceof ProtocolError ? fatal(cause.code, cause.message) : cause
    if (error instanceof BackendError) client.loginFailed(user, error.message)
    throw error
  }
}
