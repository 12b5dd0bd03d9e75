import { once } from 'node:events'
import { request } from 'node:http'

/** Sends the headers of a request to the API without its body. Resolves when the server has them; disposing ends the connection. */
export async function beginRequest(endpoint: string): Promise<Disposable> {
  const headers = { 'content-length': 1, expect: '100-continue' }
  const begun = request(endpoint, { method: 'POST', agent: false, headers }).on('error', () => {})
  await once(begun, 'continue')
  return { [Symbol.dispose]: () => void begun.destroy() }
}
