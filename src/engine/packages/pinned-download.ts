/** Downloads a file whose hash is known. `HTTPS_PROXY` and `NO_PROXY` apply. */
import { createHash } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { pipeline } from 'node:stream/promises'

export interface PinnedFile {
  readonly url: string
  readonly sha256: string
}

/** A host without a network fails after this time. Slow progress has no limit. */
const IDLE_MS_MAX = 20_000
const REDIRECTS_MAX = 5
/** Ten times the largest file. */
const BYTES_MAX = 256 << 20

async function get(url: URL, redirectsLeft: number): Promise<IncomingMessage> {
  const protocol = process.getBuiltinModule(url.protocol === 'https:' ? 'node:https' : 'node:http')
  const agent = new protocol.Agent({ proxyEnv: process.env, timeout: IDLE_MS_MAX })
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = protocol.get(url, { agent }, resolve).on('error', reject)
    request.on('timeout', () => request.destroy(new Error(`${url.host} does not respond`)))
  })
  if (response.statusCode === 200) return response
  response.destroy()
  const { location } = response.headers
  if (location !== undefined && redirectsLeft > 0) return get(new URL(location, url), redirectsLeft - 1)
  throw new Error(`${url.host} responded with status ${response.statusCode}`)
}

/** @param path in a temporary directory: after an error, the file must not be used @throws Error */
export async function downloadPinned({ url, sha256 }: PinnedFile, path: string): Promise<void> {
  const hash = createHash('sha256')
  async function* check(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    let bytes = 0
    for await (const chunk of chunks) {
      bytes += chunk.length
      if (bytes > BYTES_MAX) throw new Error(`${url} is larger than ${BYTES_MAX >> 20} MiB`)
      hash.update(chunk)
      yield chunk
    }
  }
  await pipeline(await get(new URL(url), REDIRECTS_MAX), check, createWriteStream(path))
  if (hash.digest('hex') !== sha256) throw new Error(`${url} does not have the expected SHA-256 hash`)
}
