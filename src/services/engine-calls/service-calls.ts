/**
 * Carries out what SQL functions request: imports from and exports to buckets, and calls of functions. A request is part of the
 * instance's reports until it is answered, so it arrives repeatedly and is begun once.
 */
import { Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import type { Service, ServiceRequest, SqlAnswer, SqlRequest } from '../../engine/interface/sql-request.ts'
import type { Transfer } from '../../host/interface/transfer-operations.ts'
import type { Barrier } from '../../system/barrier.ts'
import { fields, integer, record, text } from '../../system/text/json-fields.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import type { IdentityService } from '../iam/identity-service.ts'
import { findBucket } from './bucket-list.ts'
import { callFunction, PAYLOAD_BYTES_MAX } from './function-call.ts'
import { findFunction, functionName } from './function-list.ts'
import {
  checkTarget,
  type LoadedObject,
  type ObjectAccess,
  parseLoadRequest,
  parseSaveRequest,
  readObjects,
  saveObjects,
} from './s3-objects.ts'
import { authorizeService, type GivenKey } from './service-access.ts'

/** Sessions wait for a call, so there are as many as connections. This protects the region from running out of memory. */
const CALLS_MAX = 32
const TIMEOUT_MS_MAX = 900_000

/** The instances and their requests, with what belongs to them. */
export interface Caller {
  readonly instance: string
  /** The resource id of its cluster. */
  readonly cluster: string
  /** Opens the file with the data of a request. */
  readonly transfer: (id: string) => Promise<Transfer>
  readonly requests: readonly SqlRequest[]
}

export interface ServiceDependencies {
  readonly identities: IdentityService
  readonly region: string
  readonly barrier?: Barrier | undefined
  answer(instance: string, id: string, answer: SqlAnswer): void
}

interface S3Arguments {
  readonly bucket: string
  readonly key: string
  readonly kmsKey: string | undefined
  readonly credentials: GivenKey | undefined
}

const optionalText = (value: unknown, path: string): string | undefined =>
  value === null || value === undefined || value === '' ? undefined : text(value, path)

function checkRegion(wanted: string | undefined, region: string): void {
  if (wanted !== undefined && wanted !== region)
    throw new UserError(`the region must be ${region}, the region of the cluster, not ${wanted}`)
}

/** null is what SQL passes for an argument that is not given. */
function parseS3(raw: unknown, region: string): S3Arguments {
  const names = ['bucket', 'key', 'region', 'kmsKey', 'accessKey', 'secretKey', 'sessionToken']
  const all = fields(raw, 'arguments', [], names)
  checkRegion(optionalText(all.region, 'region'), region)
  const bucket = optionalText(all.bucket, 'bucket')
  const key = optionalText(all.key, 'file_path')?.replace(/^\/+/, '')
  if (bucket === undefined || !key) throw new UserError('the bucket and the path of the file must be given')
  const id = optionalText(all.accessKey, 'access_key')
  const secret = optionalText(all.secretKey, 'secret_key') ?? ''
  return {
    bucket,
    key,
    kmsKey: optionalText(all.kmsKey, 'kms_key'),
    credentials: id === undefined ? undefined : { id, secret, token: optionalText(all.sessionToken, 'session_token') },
  }
}

const GZIP = [0x1f, 0x8b]

/** Compressed objects are recognised by their first bytes. */
async function* decompressed(content: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const parts = content[Symbol.asyncIterator]()
  const first = await parts.next()
  if (first.done) return
  async function* all(): AsyncIterable<Uint8Array> {
    yield first.value
    for (let next = await parts.next(); !next.done; next = await parts.next()) yield next.value
  }
  const isCompressed = GZIP.every((byte, i) => first.value[i] === byte)
  yield* isCompressed ? Readable.from(all()).compose(createGunzip()) : all()
}

export class ServiceCalls {
  readonly #dependencies: ServiceDependencies
  /** Requests that were begun and are still reported. */
  #begun = new Set<string>()
  #running = 0

  constructor(dependencies: ServiceDependencies) {
    this.#dependencies = dependencies
  }

  /** Call this with all instances. It does not wait for the calls. */
  begin(callers: readonly Caller[]): void {
    const reported = callers.flatMap((caller) =>
      caller.requests.flatMap((request) => ('call' in request ? [{ caller, request }] : [])),
    )
    const before = this.#begun
    this.#begun = new Set(reported.map(({ request }) => request.id))
    for (const { caller, request } of reported) if (!before.has(request.id)) void this.#answer(caller, request)
  }

  async #answer(caller: Caller, { id, call }: ServiceRequest): Promise<void> {
    let answer: SqlAnswer
    this.#running++
    try {
      if (this.#running > CALLS_MAX) throw new UserError(`at most ${CALLS_MAX} calls can run at the same time`)
      await this.#dependencies.barrier?.()
      const file = await caller.transfer(id)
      const endWork = await file.beginWork()
      try {
        const given: unknown = JSON.parse(Buffer.from(call.arguments, 'base64').toString())
        answer = { problem: null, result: JSON.stringify(await this.#run(caller, call.service, given, file)) }
      } finally {
        endWork()
      }
    } catch (error) {
      answer = { problem: messageOf(error) }
    } finally {
      this.#running--
    }
    this.#dependencies.answer(caller.instance, id, answer)
  }

  #run(caller: Caller, service: Service, given: unknown, file: Transfer): Promise<object> {
    switch (service) {
      case 's3-import':
        return this.#import(caller, given, file)
      case 's3-export':
        return this.#export(caller, given, file)
      case 's3-load':
        return this.#load(caller, given, file)
      case 's3-save':
        return this.#save(caller, given, file)
      case 'lambda':
        return this.#invoke(caller, given, file)
    }
  }

  #authorizeObject(caller: Caller, service: Service, { bucket, key, credentials }: S3Arguments): void {
    const resource = `arn:aws:s3:::${bucket}/${key}`
    authorizeService(this.#dependencies.identities, caller.cluster, { service, resource, key: credentials })
  }

  async #import(caller: Caller, given: unknown, file: Transfer): Promise<object> {
    const object = parseS3(given, this.#dependencies.region)
    this.#authorizeObject(caller, 's3-import', object)
    let bytes = 0
    async function* counted(content: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
      for await (const part of content) {
        bytes += part.length
        yield part
      }
    }
    const source = await findBucket(object.bucket)
    await file.write(decompressed(counted(source.read(object.key))))
    return { bytes }
  }

  async #export(caller: Caller, given: unknown, file: Transfer): Promise<object> {
    const object = parseS3(given, this.#dependencies.region)
    this.#authorizeObject(caller, 's3-export', object)
    const { bucket, key, kmsKey } = object
    const target = await findBucket(bucket, kmsKey === undefined ? {} : { kmsKey })
    return file.read(async (content) => {
      await target.write(key, content)
      return { bytes: content.bytes }
    })
  }

  /** @param given the arguments, of which these functions only use what concerns access */
  #objectAccess(caller: Caller, service: Service, given: unknown): ObjectAccess {
    const { role, kmsKey } = record(given, 'arguments')
    const key = optionalText(kmsKey, 'kmsKey')
    return {
      authorize: (action, address) => {
        checkRegion(address.region, this.#dependencies.region)
        const resource = `arn:aws:s3:::${address.bucket}${action === 's3:ListBucket' ? '' : `/${address.key}`}`
        const use = { service, action, resource, role: optionalText(role, 'role') }
        authorizeService(this.#dependencies.identities, caller.cluster, use)
      },
      bucket: ({ bucket }) => findBucket(bucket, key === undefined ? {} : { kmsKey: key }),
    }
  }

  async #load(caller: Caller, given: unknown, file: Transfer): Promise<object> {
    const request = parseLoadRequest(given)
    const objects: LoadedObject[] = []
    await file.write(readObjects(this.#objectAccess(caller, 's3-load', given), request, objects))
    return { objects }
  }

  /** Writes the objects of a request. Without data it only checks whether they can be written. */
  async #save(caller: Caller, given: unknown, file: Transfer): Promise<object> {
    const request = parseSaveRequest(given)
    const access = this.#objectAccess(caller, 's3-save', given)
    if (request.isCheck) await checkTarget(access, request)
    else await file.read((content) => saveObjects(access, request, content))
    return {}
  }

  async #invoke(caller: Caller, given: unknown, file: Transfer): Promise<object> {
    const all = fields(given, 'arguments', ['function', 'type', 'timeoutMs'], ['region'])
    const { identities, region } = this.#dependencies
    checkRegion(optionalText(all.region, 'region'), region)
    const name = functionName(text(all.function, 'function_name'))
    const timeoutMs = integer(all.timeoutMs, 'aws_lambda.request_timeout_ms', 1, TIMEOUT_MS_MAX)
    const resource = `arn:aws:lambda:${region}:${identities.account}:function:${name}`
    authorizeService(identities, caller.cluster, { service: 'lambda', resource })
    const target = await findFunction(name)
    if (all.type === 'DryRun') return { statusCode: 204 }
    const payload = await file.read(async ({ bytes, read }) => {
      // It is in base64 and ends with a line break.
      const decoded = Buffer.from((await readAll(bytes, read)).toString(), 'base64')
      if (decoded.length > PAYLOAD_BYTES_MAX) throw new UserError('the payload is too long')
      return decoded
    })
    if (all.type === 'Event') {
      // No session waits for the result.
      void callFunction(target, payload, TIMEOUT_MS_MAX).catch(() => {})
      return { statusCode: 202 }
    }
    const { statusCode, payload: answered, log } = await callFunction(target, payload, timeoutMs)
    await file.write(Readable.from([answered]))
    return { statusCode, log, version: '$LATEST' }
  }
}

async function readAll(bytes: number, read: (offset: number, length: number) => Promise<Uint8Array>): Promise<Buffer> {
  if (bytes > 2 * PAYLOAD_BYTES_MAX) throw new UserError('the payload is too long')
  return Buffer.from(await read(0, bytes))
}
