/**
 * The proxy of an instance, a child of its supervisor. It gets its settings with the first message, and ends when the channel to the
 * supervisor is closed.
 */

import { createServer } from 'node:net'
import { createSecureContext } from 'node:tls'
import { messageOf } from '../../../system/user-error.ts'
import { type Query, withSession } from '../sql/session.ts'
import { ClientConnection, type ProxyContext } from './client-connection.ts'
import { injectFault } from './fault-commands.ts'
import { MemberProxy } from './member-proxy.ts'
import type { FromProxy, ProxySettings, ToProxy } from './proxy-messages.ts'
import { RegionCalls } from './region-calls.ts'
import { runS3Statement } from './s3-commands.ts'
import { TokenLogins } from './token-logins.ts'

const ADMINISTRATOR_MS_MAX = 30_000
/** MySQL's default `back_log` grows with its connections; this is for when many clients connect at once. */
const BACKLOG = 4096
const RETRY_MS = 1000
const CLEANING_MS = 60_000

const send = (message: FromProxy): void => void process.send?.(message, () => {})
const logError = (what: string, error: unknown): void => send({ is: 'error', what, message: messageOf(error) })

let regionCalls: RegionCalls | undefined
let context: ProxyContext | undefined
let member: MemberProxy | undefined

function contextFrom(settings: ProxySettings, region: RegionCalls): ProxyContext {
  const { server, certificate, key, authority, runFolder, reservedDiskBytes, tokens, s3Role } = settings
  const s3 = {
    ...{ region, reservedDiskBytes, logError, role: s3Role ?? undefined },
    asAdministrator: (statement: string) => withSession(runFolder, ADMINISTRATOR_MS_MAX, (query) => query(statement)),
  }
  const asAdministrator = <T>(use: (query: Query) => Promise<T>): Promise<T> =>
    withSession(runFolder, ADMINISTRATOR_MS_MAX, use)
  const trusted = createSecureContext({ ca: authority })
  return {
    server,
    tokens: tokens === null ? undefined : new TokenLogins({ ...tokens, authority: trusted, asAdministrator }),
    certificate: createSecureContext({ cert: certificate, key, minVersion: 'TLSv1.2' }),
    authority: trusted,
    member,
    injectFault: (session, fault) => injectFault(session, fault, region),
    runS3Statement: (session, statement, sessionId) => runS3Statement(session, statement, sessionId, s3),
  }
}

function listen({ listen: { host, port } }: ProxySettings): void {
  const server = createServer({ noDelay: true }, (client) => {
    if (context !== undefined) void new ClientConnection(client, context).serve()
  })
  let reported = ''
  server.on('error', (error) => {
    if (server.listening) return
    if (error.message !== reported) logError('the proxy', error)
    reported = error.message
    setTimeout(open, RETRY_MS)
  })
  server.on('listening', () => send({ is: 'listening' }))
  const open = (): unknown => server.listen({ host, port, backlog: BACKLOG, exclusive: true })
  open()
}

function removeLeftFiles(calls: RegionCalls): void {
  const remove = (keptMs: number): void =>
    void calls.removeLeftFiles(keptMs).catch((error: unknown) => logError('removing files of transfers', error))
  // Without a proxy, there were no transfers.
  remove(0)
  setInterval(() => remove(CLEANING_MS), CLEANING_MS)
}

process.on('message', (message: ToProxy) => {
  if (message.is === 'answer') return regionCalls?.answer(message.id, message.answer)
  if (message.is !== 'settings') return member?.receive(message)
  const { settings } = message
  const isFirst = context === undefined
  if (isFirst && settings.isMember) member = new MemberProxy(settings.runFolder, send, () => listen(settings))
  regionCalls ??= new RegionCalls(
    settings.transferFolder,
    (call) => send({ is: 'call', call }),
    (id) => send({ is: 'ended', id }),
  )
  context = contextFrom(settings, regionCalls)
  if (isFirst) {
    if (member === undefined) listen(settings)
    removeLeftFiles(regionCalls)
  }
})
process.on('disconnect', () => process.exit(0))
// The supervisor decides when it ends.
process.on('SIGINT', () => {})
