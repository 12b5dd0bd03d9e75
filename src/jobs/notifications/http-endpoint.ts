/** Posts a message to an HTTP or HTTPS endpoint that the operator allows. */
import { lookup } from 'node:dns'
import type { LookupFunction } from 'node:net'
import { type AllowedTargets, TARGETS_SETTING } from '../../services/notifications/allowed-targets.ts'
import { checkUrl, type NotificationSettings } from '../../services/notifications/notification-settings.ts'
import type { HttpMessage } from './message-format.ts'
import { RejectedMessage } from './rejected-message.ts'

/** AWS treats all other statuses as permanent failures. */
const isRetryable = (status: number): boolean => status === 429 || status >= 500

/** The socket connects to the addresses that were checked, so a second DNS response cannot differ. */
const allowedLookup =
  (targets: AllowedTargets): LookupFunction =>
  (name, options, callback) =>
    lookup(name, { ...options, all: true }, (error, addresses) => {
      if (error !== null) return callback(error, [])
      const allowed = addresses.filter(({ address }) => targets.allowsResolved(address))
      const [first] = allowed
      if (first === undefined)
        return callback(new Error(`${name} resolves to a private address whose range is not in ${TARGETS_SETTING}`), [])
      return options.all ? callback(null, allowed) : callback(null, first.address, first.family)
    })

/** Follows no redirects, and uses no proxy. @throws Error unless the status is 2xx */
export async function postMessage(
  settings: NotificationSettings,
  url: URL,
  { headers, body }: HttpMessage,
  signal: AbortSignal,
): Promise<void> {
  checkUrl(settings, url)
  const { request } = process.getBuiltinModule(url.protocol === 'https:' ? 'node:https' : 'node:http')
  // A shared agent could have a connection that was opened without the check.
  const options = { method: 'POST', headers, signal, agent: false, lookup: allowedLookup(settings.targets) }
  const status = await new Promise<number>((resolve, reject) => {
    const sent = request(url, options, (response) => {
      resolve(response.statusCode ?? 0)
      response.destroy()
    })
    sent.on('error', reject)
    // An upgrade of the protocol closes the request without a response or an error.
    sent.once('close', () => reject(new Error('the endpoint closed the connection')))
    sent.end(body)
  })
  if (status >= 200 && status < 300) return
  const problem = `the endpoint responded with status ${status}${status < 400 ? ', and redirects are not followed' : ''}`
  throw isRetryable(status) ? new Error(problem) : new RejectedMessage(problem)
}
