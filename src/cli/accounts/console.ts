/** `borealis console`: prints a link that signs in to the web console, as the root user of an account. */
import { borealisRequest, type OutputOf } from '../../console/protocol/borealis-api.ts'
import { signInLink } from '../../console/protocol/sign-in-link.ts'
import { type AccessKey, signingDate, signRequest } from '../../console/protocol/signature.ts'
import { TICKET_MS } from '../../console/service/sign-in-tickets.ts'
import type { Home } from '../../host/home/home.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import { readAccessKey } from '../client/credentials.ts'
import { apiAddressOf } from '../client/rds-api.ts'
import type { definition } from '../definitions/console.ts'
import { print } from '../output/print.ts'
import type { Input } from '../usage/definition.ts'
import { consoleAddress } from './console-address.ts'

async function createTicket(api: URL, region: string, key: AccessKey): Promise<string> {
  const request = borealisRequest('CreateSignInTicket', {})
  const headers = await signRequest(request, { host: api.host, region, date: signingDate(Date.now()) }, key)
  const response = await fetch(api, { method: 'POST', headers, body: request.body })
  const text = await response.text()
  if (response.ok) return (JSON.parse(text) as OutputOf<'CreateSignInTicket'>).Ticket
  const reason = /"message":"([^"]*)"/.exec(text)?.[1] ?? `status ${response.status}`
  throw new UserError(`the region gives no link (${reason}): if it runs an earlier version, restart it`)
}

function parseAddress(text: string): URL {
  const address = consoleAddress(text)
  if (address === undefined)
    throw new UsageError(`--address ${text}: it must be HOST:PORT, such as db.example.com:8200`)
  return address
}

export async function run(home: Home, { values }: Input<typeof definition>): Promise<void> {
  const chosen = values.address === undefined ? undefined : parseAddress(values.address)
  const api = await apiAddressOf(home)
  const { id: accessKeyId, secret: secretAccessKey, region } = await readAccessKey(home, values.account)
  const key = { accessKeyId, secretAccessKey }
  const ticket = await createTicket(new URL(`http://${api}`), region, key)
  print(await signInLink(chosen ?? parseAddress(api), region, key, ticket))
  process.stderr.write(`This link signs in once, within ${TICKET_MS / 60_000} minutes. The session lasts an hour.\n`)
}
