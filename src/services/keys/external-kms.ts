/** Data keys from AWS KMS or a compatible service. */

import {
  DecryptCommand,
  EncryptCommand,
  GenerateDataKeyCommand,
  KMSClient,
  KMSServiceException,
} from '@aws-sdk/client-kms'
import { KeyError, type KeyErrorCode } from '../../records/sealing/key-error.ts'
import { awsCredentials, credentialOptions, NEEDS_CREDENTIALS } from '../../system/aws-credentials.ts'
import { messageOf } from '../../system/user-error.ts'
import type { DataKey, EncryptedDataKey } from './data-key.ts'
import type { EncryptionContext } from './key-service.ts'

/** The time limit of each attempt. A caller waits, for instance the start of an instance. */
const CONNECT_MS_MAX = 5000
const REQUEST_MS_MAX = 10_000

const isTemporary = ({ $metadata, name }: KMSServiceException): boolean =>
  ($metadata.httpStatusCode ?? 500) >= 500 || name === 'ThrottlingException'

export class ExternalKms {
  readonly #env: NodeJS.ProcessEnv
  readonly #requestMsMax: number
  readonly #clients = new Map<string, KMSClient>()

  /** @param env the variables that AWS's tools use */
  constructor(env: NodeJS.ProcessEnv = process.env, requestMsMax = REQUEST_MS_MAX) {
    this.#env = env
    this.#requestMsMax = requestMsMax
  }

  #client(arn: string): KMSClient {
    const [, , , region = ''] = arn.split(':')
    const { AWS_ENDPOINT_URL_KMS: endpoint } = this.#env
    const credentials = awsCredentials(this.#env)
    if (credentials === undefined)
      throw new KeyError('AccessDeniedException', `The key ${arn} is in another KMS, which ${NEEDS_CREDENTIALS}.`)
    const client =
      this.#clients.get(region) ??
      new KMSClient({
        region,
        ...credentialOptions(credentials),
        ...(endpoint ? { endpoint } : {}),
        // Without the last option, the client only prints a warning and keeps waiting.
        requestHandler: {
          connectionTimeout: CONNECT_MS_MAX,
          requestTimeout: this.#requestMsMax,
          throwOnRequestTimeout: true,
        },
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
      throw new KeyError(code, `The KMS of ${arn} responded: ${messageOf(cause) || cause.name}`, { cause })
    }
  }

  async generate(key: string, context: EncryptionContext): Promise<DataKey> {
    const command = new GenerateDataKeyCommand({ KeyId: key, KeySpec: 'AES_256', EncryptionContext: { ...context } })
    const { KeyId, Plaintext, CiphertextBlob } = await this.#send(key, (client) => client.send(command))
    if (KeyId === undefined || Plaintext === undefined || CiphertextBlob === undefined)
      throw new KeyError('KeyUnavailableException', `The KMS of ${key} sent an incomplete response.`)
    return { key: KeyId, plaintext: Buffer.from(Plaintext), encrypted: CiphertextBlob }
  }

  async encrypt(key: string, plaintext: Uint8Array, context: EncryptionContext): Promise<EncryptedDataKey> {
    const command = new EncryptCommand({ KeyId: key, Plaintext: plaintext, EncryptionContext: { ...context } })
    const { KeyId, CiphertextBlob } = await this.#send(key, (client) => client.send(command))
    if (KeyId === undefined || CiphertextBlob === undefined)
      throw new KeyError('KeyUnavailableException', `The KMS of ${key} sent an incomplete response.`)
    return { key: KeyId, encrypted: CiphertextBlob }
  }

  async decrypt({ key, encrypted }: EncryptedDataKey, context: EncryptionContext): Promise<Buffer> {
    const command = new DecryptCommand({ KeyId: key, CiphertextBlob: encrypted, EncryptionContext: { ...context } })
    const { Plaintext } = await this.#send(key, (client) => client.send(command))
    if (Plaintext === undefined)
      throw new KeyError('KeyUnavailableException', `The KMS of ${key} sent an incomplete response.`)
    return Buffer.from(Plaintext)
  }
}
