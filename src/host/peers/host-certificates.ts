/** The authority of hosts and the certificates that it signs. A host's private key never leaves it. */
import { createHash, createPublicKey, type KeyObject, X509Certificate } from 'node:crypto'
import { type Certified, certifyPeer, createAuthority, createDefaultKey } from '../../system/crypto/certificates.ts'
import { invalidField } from '../../system/text/json-fields.ts'
import type { Machine } from './machine.ts'

/** The authority is never replaced. */
const AUTHORITY_DAYS = 100 * 365
const HOST_CERTIFICATE_DAYS = 90

export const createHostAuthority = (nowMs = Date.now()): Certified =>
  createAuthority('Borealis hosts', { nowMs, days: AUTHORITY_DAYS })

/** SHA-256 of the certificate, in hexadecimal. */
export const authorityHash = (certificate: string): string =>
  createHash('sha256').update(new X509Certificate(certificate).raw).digest('hex')

/** Checks only the signature, not the dates. */
export const isSignedBy = (certificate: X509Certificate, authorityCertificate: string): boolean =>
  certificate.verify(new X509Certificate(authorityCertificate).publicKey)

/** Creates a key pair, in PEM. */
export function createHostKey(): { readonly key: string; readonly publicKey: string } {
  const key = createDefaultKey()
  return {
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
    publicKey: createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString(),
  }
}

function parsePublicKey(pem: string): KeyObject | undefined {
  try {
    return createPublicKey(pem)
  } catch {
    return undefined
  }
}

/**
 * Issues the certificate with which a host's relay and member of etcd are servers and clients.
 * @param publicKey of `createHostKey`, or the host's earlier certificate
 * @throws SystemError `InvalidField`
 */
export function issueHostCertificate(
  authority: Certified,
  { name, address }: Pick<Machine, 'name' | 'address'>,
  publicKey: string,
  nowMs = Date.now(),
): string {
  const key = parsePublicKey(publicKey)
  if (key?.asymmetricKeyDetails?.namedCurve !== 'prime256v1') invalidField("the host's key", 'a P-256 key in PEM')
  return certifyPeer(authority, [name, address], { nowMs, days: HOST_CERTIFICATE_DAYS }, key)
}
