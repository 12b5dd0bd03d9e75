/** The certificate for HTTPS at the API's address: the operator's, or one of the region's own authority. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { hostname, networkInterfaces } from 'node:os'
import type { SecureContext } from 'node:tls'
import { configuredRelease, serviceNames } from '../../kubernetes/release.ts'
import type { Authority } from '../../services/certificates/authority.ts'
import { messageOf, UserError } from '../../system/user-error.ts'

/** A renewed file, a new address and another default authority are used after this time. */
const RENEWAL_MS = 60_000
/** Monitors of certificates commonly warn 30 days before an expiry. */
const REPLACED_BEFORE_MS = 60 * 86_400_000

function readOwnCertificate(path: string): { readonly key: string; readonly certificate: string } {
  try {
    const text = readFileSync(path, 'utf8')
    if (!new X509Certificate(text).checkPrivateKey(createPrivateKey(text)))
      throw new Error('the key does not belong to the first certificate')
    return { key: text, certificate: text }
  } catch (cause) {
    throw new UserError(
      `BOREALIS_API_CERTIFICATE=${path}: it must be a PEM file with certificates and their private key (${messageOf(cause)})`,
      { cause },
    )
  }
}

const operatorPath = (): string | undefined => process.env.BOREALIS_API_CERTIFICATE?.trim() || undefined

function renewedContext(read: () => { readonly key: string; readonly certificate: string }): () => SecureContext {
  let kept: { readonly context: SecureContext; readonly untilMs: number } | undefined
  return () => {
    if (kept === undefined || performance.now() > kept.untilMs) {
      const { key, certificate } = read()
      const context = process.getBuiltinModule('node:tls').createSecureContext({ key, cert: certificate })
      kept = { context, untilMs: performance.now() + RENEWAL_MS }
    }
    return kept.context
  }
}

/** @returns a function for the certificate of `BOREALIS_API_CERTIFICATE`, which throws while it is unusable; undefined if that is not set */
export const operatorCertificate = (path = operatorPath()): (() => SecureContext) | undefined =>
  path === undefined ? undefined : renewedContext(() => readOwnCertificate(path))

function ownNames(): string[] {
  const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? [])
  const release = configuredRelease()
  // Link-local addresses are ambiguous without their interface.
  return [
    hostname(),
    ...(release ? serviceNames(release, release.name) : []),
    ...addresses.filter(({ scopeid }) => !scopeid).map(({ address }) => address),
  ]
}

/**
 * @param hostAddresses returns the addresses of the region's hosts, which all forward connections to this server
 * @returns a function for the current certificate, which throws `KeyError` while secrets are locked
 * @throws UserError when `BOREALIS_API_CERTIFICATE` is unusable
 */
export function apiCertificate(
  authority: Authority,
  hostAddresses: () => readonly string[],
  path = operatorPath(),
): () => SecureContext {
  if (path !== undefined) readOwnCertificate(path)
  const issue = () => authority.issue(['localhost', ...new Set([...ownNames(), ...hostAddresses()].filter(Boolean))])
  let issued: { readonly identity: string; readonly certified: ReturnType<typeof issue> } | undefined
  // Browsers remember an accepted warning by the certificate, so it only changes when it must.
  const regionCertificate = () => {
    const identity = JSON.stringify([authority.resolve('default').id, ownNames(), hostAddresses()])
    if (issued?.identity !== identity || issued.certified.untilMs < Date.now() + REPLACED_BEFORE_MS)
      issued = { identity, certified: issue() }
    return issued.certified
  }
  return operatorCertificate(path) ?? renewedContext(regionCertificate)
}
