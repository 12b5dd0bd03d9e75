/** Data keys from AWS KMS or a compatible service. */
import {
  DecryptCommand,
  EncryptCommand,
  GenerateDataKeyCommand,
  KMSClient,
  KMSServiceException,
} from '@aws-sdk/client-kms'
import { KeyError, type KeyErrorCode } from '../../records/sealing/key-error.ts'
import { messageOf } from '../../system/user-error.ts'
import type { DataKey, EncryptedDataKey } from './data-key.ts'
import type { EncryptionContext } from './key-service.ts'

/** For each attempt. A caller waits, for instance the start of an instance. */
const CONNECT_MS_MAX = 5000
const REQUEST_MS_MAX = 10_000

const isTemporary = ({ $metadata, name }: KMSServiceException): boolean =>
  ($metadata.httpStatusCode ?? 500) >= 500 || name === 'ThrottlingException'

export class ExternalKms {
  readonly #env: NodeJS.ProcessEnv
  readonly #clients = new Map<string, KMSClient>()

  /** @param env the variables that AWS's tools use */
  constructor(env: NodeJS.ProcessEnv = process.env) {
    this.#env = env
  }

  #client(arn: string): KMSClient {
    const [, , , region = ''] = arn.split(':')
    const {
      AWS_ACCESS_KEY_ID: accessKeyId = '',
      AWS_SECRET_ACCESS_KEY: secretAccessKey = '',
      AWS_SESSION_TOKEN: sessionToken,
      AWS_ENDPOINT_URL_KMS: endpoint,
    } = this.#env
    if (accessKeyId === '' || secretAccessKey === '')
      throw new KeyError(
        'AccessDeniedException',
        `The key ${arn} is in another KMS, which needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.`,
      )
    const client =
      this.#clients.get(region) ??
      new KMSClient({
        region,
        // Explicit credentials: the client looks for no others.
        credentials: { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) },
        ...(endpoint ? { endpoint } : {}),
        requestHandler: { connectionTimeout: CONNECT_MS_MAX, requestTimeout: REQUEST_MS_MAX },
      })
    this.#clients.set(region, client)
    return client
  }

  async #send<T>(arn: string, request: (client: KMSClient) => Promise<T>): Promise<T> {
    const client = this.#client(arn)
    try {
      return await request(client)
    } catch (error) {
      const cause = error as Error
      const isRefused = cause instanceof KMSServiceException && !isTemporary(cause)
      const code = isRefused ? (cause.name as KeyErrorCode) : 'KeyUnavailableException'
      throw new KeyError(code, `The KMS of ${arn} answered: ${messageOf(cause) || cause.name}`, { cause })
    }
  }

  async generate(key: string, context: EncryptionContext): Promise<DataKey> {
    const command = new GenerateDataKeyCommand({ KeyId: key, KeySpec: 'AES_256', EncryptionContext: { ...context } })
    const { KeyId, Plaintext, CiphertextBlob } = await this.#send(key, (client) => client.send(command))
    if (KeyId === undefined || Plaintext === undefined || CiphertextBlob === undefined)
      throw new KeyError('KeyUnavailableException', `The KMS of ${key} sent an incomplete answer.`)
    return { key: KeyId, plaintext: Buffer.from(Plaintext), encrypted: CiphertextBlob }
  }

  async encrypt(key: string, plaintext: Uint8Array, context: EncryptionContext): Promise<EncryptedDataKey> {
    const command = new EncryptCommand({ KeyId: key, Plaintext: plaintext, EncryptionContext: { ...context } })
    const { KeyId, CiphertextBlob } = await this.#send(key, (client) => client.send(command))
    if (KeyId === undefined || CiphertextBlob === undefined)
      throw new KeyError('KeyUnavailableException', `The KMS of ${key} sent an incomplete answer.`)
    return { key: KeyId, encrypted: CiphertextBlob }
  }

  async decrypt({ key, encrypted }: EncryptedDataKey, context: EncryptionContext): Promise<Buffer> {
    const command = new DecryptCommand({ KeyId: key, CiphertextBlob: encrypted, EncryptionContext: { ...context } })
    const { Plaintext } = await this.#send(key, (client) => client.send(command))
    if (Plaintext === undefined)
      throw new KeyError('KeyUnavailableException', `The KMS of ${key} sent an incomplete answer.`)
    return Buffer.from(Plaintext)
  }
}
