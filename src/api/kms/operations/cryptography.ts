/** Encrypts and decrypts messages, and creates data keys. */
import { randomBytes } from 'node:crypto'
import type * as aws from '@aws-sdk/client-kms'
import type { KeyRecord } from '../../../services/keys/key-records.ts'
import type { EncryptionContext } from '../../../services/keys/key-service.ts'
import { refuse } from '../../errors/api-error.ts'
import { keysWith } from '../requests/key-access.ts'
import { authorizeAll, type KmsCall, type KmsOperation, ownKey } from '../requests/kms-call.ts'

const PLAINTEXT_BYTES_MAX = 4096
const CIPHERTEXT_BYTES_MAX = 6144
const RANDOM_BYTES_MAX = 1024
const CONTEXT_CHARS_MAX = 8192
const ALGORITHM = 'SYMMETRIC_DEFAULT'

interface Options {
  readonly DryRun?: boolean | undefined
  readonly Recipient?: object | undefined
}

function checkOptions({ Recipient }: Options, ...algorithms: readonly (string | undefined)[]): void {
  if (Recipient !== undefined) refuse('UnsupportedOperationException', 'Recipient is not supported in this region.')
  const other = algorithms.find((each) => each !== undefined && each !== ALGORITHM)
  if (other !== undefined) refuse('ValidationException', `The keys of this region only support ${ALGORITHM}.`)
}

/** @returns the output, unless the request is only a test */
function unlessDryRun<T>({ DryRun }: Options, output: T): T {
  if (DryRun) refuse('DryRunOperationException', 'The request would have succeeded, but the DryRun option is set.')
  return output
}

function parseContext(context: EncryptionContext = {}): EncryptionContext {
  if (JSON.stringify(context).length > CONTEXT_CHARS_MAX)
    refuse('ValidationException', `The encryption context can have at most ${CONTEXT_CHARS_MAX} characters.`)
  return context
}

function checkSize(name: string, bytes: Uint8Array | undefined, max: number): Uint8Array {
  if (bytes === undefined || bytes.length < 1 || bytes.length > max)
    return refuse('ValidationException', `${name} must have 1 to ${max} bytes.`)
  return bytes
}

/** @returns the call with the KMS of the account that has the key */
const withOwner = (call: KmsCall, reference?: string): KmsCall => ({
  ...call,
  keys: keysWith(call.context, reference),
})

const usableKey = async (
  call: KmsCall,
  reference: string | undefined,
  encryptionContext: EncryptionContext,
  action = call.operation,
): Promise<KeyRecord> => call.keys.requireUsable(await ownKey(call, reference, { action, encryptionContext }))

/** @param reference the key that the caller expects; undefined: any */
async function decryptMessage(
  call: KmsCall,
  message: Uint8Array,
  context: EncryptionContext,
  reference: string | undefined,
  action?: string,
): Promise<{ readonly key: KeyRecord; readonly plaintext: Buffer }> {
  // Callers of other accounts learn nothing about the message before they may use the key that they name.
  if (reference !== undefined && call.keys !== call.context.plane.security.keys)
    await usableKey(call, reference, context, action)
  const key = await usableKey(call, call.keys.keyOf(message).id, context, action)
  if (reference !== undefined && (await call.keys.find(reference)).id !== key.id)
    refuse('IncorrectKeyException', 'The key ID in the request does not identify the key that encrypted the message.')
  return { key, plaintext: await call.keys.decrypt(message, context) }
}

export const encrypt: KmsOperation<aws.EncryptRequest, aws.EncryptResponse> = async (input, call) => {
  checkOptions(input, input.EncryptionAlgorithm)
  const plaintext = checkSize('Plaintext', input.Plaintext, PLAINTEXT_BYTES_MAX)
  const context = parseContext(input.EncryptionContext)
  const key = await usableKey(call, input.KeyId, context)
  const CiphertextBlob = await call.keys.encrypt(key, plaintext, context)
  return unlessDryRun(input, { CiphertextBlob, KeyId: call.keys.keyArn(key), EncryptionAlgorithm: ALGORITHM })
}

export const decrypt: KmsOperation<aws.DecryptRequest, aws.DecryptResponse> = async (input, call) => {
  checkOptions(input, input.EncryptionAlgorithm)
  const message = checkSize('CiphertextBlob', input.CiphertextBlob, CIPHERTEXT_BYTES_MAX)
  const context = parseContext(input.EncryptionContext)
  const { key, plaintext } = await decryptMessage(call, message, context, input.KeyId)
  return unlessDryRun(input, {
    KeyId: call.keys.keyArn(key),
    Plaintext: plaintext,
    EncryptionAlgorithm: ALGORITHM,
  })
}

export const reEncrypt: KmsOperation<aws.ReEncryptRequest, aws.ReEncryptResponse> = async (input, call) => {
  checkOptions(input, input.SourceEncryptionAlgorithm, input.DestinationEncryptionAlgorithm)
  const message = checkSize('CiphertextBlob', input.CiphertextBlob, CIPHERTEXT_BYTES_MAX)
  const contexts = [input.SourceEncryptionContext, input.DestinationEncryptionContext].map(parseContext)
  const [from = {}, to = {}] = contexts
  const targetCall = withOwner(call, input.DestinationKeyId)
  const sourceCall = withOwner(call, input.SourceKeyId)
  const target = await usableKey(targetCall, input.DestinationKeyId, to, 'ReEncryptTo')
  const { key, plaintext } = await decryptMessage(sourceCall, message, from, input.SourceKeyId, 'ReEncryptFrom')
  const CiphertextBlob = await targetCall.keys.encrypt(target, plaintext, to)
  plaintext.fill(0)
  return unlessDryRun(input, {
    CiphertextBlob,
    SourceKeyId: sourceCall.keys.keyArn(key),
    KeyId: targetCall.keys.keyArn(target),
    SourceEncryptionAlgorithm: ALGORITHM,
    DestinationEncryptionAlgorithm: ALGORITHM,
  })
}

const KEY_BYTES: Readonly<Record<string, number>> = { AES_128: 16, AES_256: 32 }

function dataKeyBytes({ KeySpec: spec, NumberOfBytes: bytes }: aws.GenerateDataKeyRequest): number {
  if ((spec === undefined) === (bytes === undefined))
    return refuse('ValidationException', 'Please specify either number of bytes or key spec.')
  const wanted = spec === undefined ? bytes : Object.hasOwn(KEY_BYTES, spec) ? KEY_BYTES[spec] : undefined
  if (wanted === undefined) return refuse('ValidationException', 'KeySpec must be AES_128 or AES_256.')
  return checkRandomBytes(wanted)
}

function checkRandomBytes(bytes: number | undefined): number {
  if (bytes === undefined || !Number.isInteger(bytes) || bytes < 1 || bytes > RANDOM_BYTES_MAX)
    return refuse('ValidationException', `NumberOfBytes must be between 1 and ${RANDOM_BYTES_MAX}.`)
  return bytes
}

export const generateDataKey: KmsOperation<aws.GenerateDataKeyRequest, aws.GenerateDataKeyResponse> = async (
  input,
  call,
) => {
  checkOptions(input)
  const bytes = dataKeyBytes(input)
  const context = parseContext(input.EncryptionContext)
  const key = await usableKey(call, input.KeyId, context)
  const Plaintext = randomBytes(bytes)
  const CiphertextBlob = await call.keys.encrypt(key, Plaintext, context)
  return unlessDryRun(input, { CiphertextBlob, Plaintext, KeyId: call.keys.keyArn(key) })
}

export const generateDataKeyWithoutPlaintext: KmsOperation<
  aws.GenerateDataKeyWithoutPlaintextRequest,
  aws.GenerateDataKeyWithoutPlaintextResponse
> = async (input, call) => {
  const { CiphertextBlob, KeyId } = await generateDataKey(input, call)
  return { CiphertextBlob, KeyId }
}

export const generateRandom: KmsOperation<aws.GenerateRandomRequest, aws.GenerateRandomResponse> = (input, call) => {
  authorizeAll(call)
  checkOptions(input)
  if (input.CustomKeyStoreId !== undefined)
    refuse('UnsupportedOperationException', 'CustomKeyStoreId is not supported in this region.')
  return { Plaintext: randomBytes(checkRandomBytes(input.NumberOfBytes)) }
}
