/** Writes records into Kinesis Data Streams, or a compatible service. A stream is created when it is missing. */
import { setTimeout as pause } from 'node:timers/promises'
import { SignatureV4 } from '@smithy/signature-v4'
import { Sha256 } from '../../system/sha256.ts'
import type { ActivityTarget } from './activity-target.ts'

export interface KinesisSettings {
  readonly region: string
  readonly endpoint: string
  readonly credentials: {
    readonly accessKeyId: string
    readonly secretAccessKey: string
    readonly sessionToken?: string
  }
}

/** Kinesis's limits for a request. */
const RECORDS_MAX = 500
const CHARS_MAX = 4_500_000
const REQUEST_MS_MAX = 15_000
/** A new stream is usually active after some seconds. */
const CREATION_CHECKS_MAX = 30
const CREATION_PAUSE_MS = 1000
/** Records that a busy shard has refused. */
const TRIES_MAX = 5
const RETRY_PAUSE_MS = 200

class KinesisError extends Error {
  readonly code: string
  constructor(code: string, message: string) {
    super(`Kinesis answered ${code}: ${message}`)
    this.name = 'KinesisError'
    this.code = code
  }
}

interface PutAnswer {
  readonly Records?: readonly { readonly ErrorCode?: string; readonly ErrorMessage?: string }[]
}

export class KinesisTarget implements ActivityTarget {
  readonly #settings: KinesisSettings
  readonly #signer: SignatureV4

  constructor(settings: KinesisSettings) {
    this.#settings = settings
    const { region, credentials } = settings
    this.#signer = new SignatureV4({ credentials, region, service: 'kinesis', sha256: Sha256 })
  }

  async #request(operation: string, input: object): Promise<unknown> {
    const { protocol, hostname, host, pathname } = new URL(this.#settings.endpoint)
    const body = JSON.stringify(input)
    const headers = {
      host,
      'content-type': 'application/x-amz-json-1.1',
      'x-amz-target': `Kinesis_20131202.${operation}`,
    }
    const signed = await this.#signer.sign({ method: 'POST', protocol, hostname, path: pathname, headers, body })
    const answer = await fetch(this.#settings.endpoint, {
      method: 'POST',
      headers: signed.headers,
      body,
      redirect: 'error',
      signal: AbortSignal.timeout(REQUEST_MS_MAX),
    })
    const text = await answer.text()
    if (answer.ok) return text === '' ? {} : JSON.parse(text)
    const { __type: type = `${answer.status}`, message = '' } = /^\s*\{/.test(text)
      ? (JSON.parse(text) as { __type?: string; message?: string })
      : {}
    throw new KinesisError(type.replace(/^.*#/, ''), message)
  }

  async #create(stream: string): Promise<void> {
    try {
      await this.#request('CreateStream', { StreamName: stream, StreamModeDetails: { StreamMode: 'ON_DEMAND' } })
    } catch (error) {
      if (!(error instanceof KinesisError && error.code === 'ResourceInUseException')) throw error
    }
    for (let check = 0; check < CREATION_CHECKS_MAX; check++) {
      const { StreamDescriptionSummary: found } = (await this.#request('DescribeStreamSummary', {
        StreamName: stream,
      })) as { StreamDescriptionSummary?: { StreamStatus?: string } }
      if (found?.StreamStatus === 'ACTIVE') return
      await pause(CREATION_PAUSE_MS, undefined, { ref: false })
    }
  }

  async put(stream: string, source: string, records: readonly string[]): Promise<void> {
    for (let from = 0; from < records.length; ) {
      let to = from
      for (let chars = 0; to < records.length && to - from < RECORDS_MAX; to++) {
        // In base64.
        chars += ((records[to]?.length ?? 0) * 4) / 3 + source.length
        if (chars > CHARS_MAX && to > from) break
      }
      await this.#putBatch(stream, source, records.slice(from, to))
      from = to
    }
  }

  async #putBatch(stream: string, source: string, records: readonly string[]): Promise<void> {
    let left = records.map((record) => ({ Data: Buffer.from(record).toString('base64'), PartitionKey: source }))
    for (let tries = 1; ; tries++) {
      const refused = await this.#putRecords(stream, left)
      if (refused.length === 0) return
      const reason = refused[0]?.reason ?? ''
      if (tries === TRIES_MAX) throw new Error(`Kinesis refused ${refused.length} records: ${reason}`)
      left = refused.map(({ record }) => record)
      await pause(RETRY_PAUSE_MS * 2 ** tries, undefined, { ref: false })
    }
  }

  async #putRecords<R extends object>(
    stream: string,
    records: readonly R[],
  ): Promise<{ readonly record: R; readonly reason: string }[]> {
    const input = { StreamName: stream, Records: records }
    let answer: PutAnswer
    try {
      answer = (await this.#request('PutRecords', input)) as PutAnswer
    } catch (error) {
      if (!(error instanceof KinesisError && error.code === 'ResourceNotFoundException')) throw error
      await this.#create(stream)
      answer = (await this.#request('PutRecords', input)) as PutAnswer
    }
    const results = answer.Records ?? []
    return records.flatMap((record, index) => {
      const { ErrorCode: code, ErrorMessage: message = '' } = results[index] ?? { ErrorCode: 'an incomplete answer' }
      return code ? [{ record, reason: `${code} ${message}`.trim() }] : []
    })
  }
}
