/** Repeats a signed request over open connections, to measure only the server. */
import { type Agent, request } from 'node:http'
import { type Signing, signedHeaders } from '../../test/support/api/signed-request.ts'

export interface Repeated {
  /** @returns the latency in milliseconds @throws Error if the status is not 200 */
  readonly send: () => Promise<number>
}

/** A signature is valid for fifteen minutes, and the server verifies it each time. */
export async function repeated({ api, agent, form }: { api: Signing; agent: Agent; form: string }): Promise<Repeated> {
  const headers = await signedHeaders(api, form)
  return {
    send: () =>
      new Promise((resolve, reject) => {
        const startedMs = performance.now()
        const sent = request(api.endpoint, { method: 'POST', agent, headers }, (response) => {
          if (response.statusCode !== 200) reject(new Error(`the API answered ${response.statusCode}`))
          response.once('end', () => resolve(performance.now() - startedMs)).resume()
        })
        sent.once('error', reject).end(form)
      }),
  }
}
