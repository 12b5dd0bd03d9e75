/**
 * Encrypts the waiting messages of a topic with a KMS key. Alarms and events are published within a transaction, which cannot
 * wait for a KMS. So a topic has an X25519 key pair: publishing needs only the public key, and the KMS key encrypts the private one.
 */
import { createPrivateKey, createPublicKey, diffieHellman, generateKeyPairSync, type KeyObject } from 'node:crypto'
import { seal, unseal } from '../../system/crypto/sealing.ts'
import type { DataKeys } from '../keys/data-keys.ts'
import type { MessageContent } from './message-content.ts'

/** Keys are DER in base64. */
export interface TopicKey {
  /** The ARN of the KMS key. */
  readonly kmsKey: string
  readonly publicKey: string
  readonly encryptedPrivateKey: string
}

export interface EncryptedContent {
  /** A copy of the topic's key, which may be replaced while the message waits. */
  readonly key: TopicKey
  readonly senderKey: string
  readonly ciphertext: string
}

const bytesOf = (base64: string): Buffer => Buffer.from(base64, 'base64')
const exportPublic = (key: KeyObject): string => key.export({ type: 'spki', format: 'der' }).toString('base64')
const importPublic = (text: string): KeyObject => createPublicKey({ key: bytesOf(text), type: 'spki', format: 'der' })

/** AWS's encryption context. */
export const topicKeyContext = (topicArn: string) => ({ 'aws:sns:topicArn': topicArn })
const dataKeyOf = (key: TopicKey) => ({ key: key.kmsKey, encrypted: bytesOf(key.encryptedPrivateKey) })

/** @param reference the id, alias or ARN of a KMS key @throws KeyError */
export async function createTopicKey(dataKeys: DataKeys, reference: string, topicArn: string): Promise<TopicKey> {
  const pair = generateKeyPairSync('x25519')
  const privateKey = pair.privateKey.export({ type: 'pkcs8', format: 'der' })
  const { key, encrypted } = await dataKeys.encrypt(reference, 'sns', privateKey, topicKeyContext(topicArn))
  privateKey.fill(0)
  const encryptedPrivateKey = Buffer.from(encrypted).toString('base64')
  return { kmsKey: key, publicKey: exportPublic(pair.publicKey), encryptedPrivateKey }
}

/** @throws KeyError unless messages can be decrypted now */
export const checkTopicKey = (dataKeys: DataKeys, key: TopicKey, topicArn: string): Promise<void> =>
  dataKeys.check(dataKeyOf(key), topicKeyContext(topicArn))

export function encryptContent(key: TopicKey, content: MessageContent): EncryptedContent {
  const { publicKey, privateKey } = generateKeyPairSync('x25519')
  const senderKey = exportPublic(publicKey)
  const shared = diffieHellman({ privateKey, publicKey: importPublic(key.publicKey) })
  const ciphertext = seal(shared, Buffer.from(JSON.stringify(content)), bytesOf(senderKey)).toString('base64')
  return { key, senderKey, ciphertext }
}

/** @throws KeyError */
export async function decryptContent(
  dataKeys: DataKeys,
  { key, senderKey, ciphertext }: EncryptedContent,
  topicArn: string,
): Promise<MessageContent> {
  const der = await dataKeys.decrypt(dataKeyOf(key), topicKeyContext(topicArn))
  const privateKey = createPrivateKey({ key: der, type: 'pkcs8', format: 'der' })
  der.fill(0)
  const shared = diffieHellman({ privateKey, publicKey: importPublic(senderKey) })
  const plaintext = unseal(shared, bytesOf(ciphertext), bytesOf(senderKey))
  if (plaintext === undefined) throw new Error('the encrypted message is damaged')
  return JSON.parse(plaintext.toString()) as MessageContent
}
