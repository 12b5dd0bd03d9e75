/** The certificate of the server that verifies tokens of IAM. */
import { X509Certificate } from 'node:crypto'
import { LOGIN_SERVER_HOST } from '../../engine/logins/login-server-address.ts'
import type { Authority } from '../../services/certificates/authority.ts'
import type { Certified } from '../../system/crypto/certificates.ts'

/** Far less than the validity of a certificate, so that none expires in a region that runs for years. */
const RENEWAL_MS = 86_400_000

/**
 * Uses the oldest authority that is valid. Each instance trusts all authorities that it knows, whichever has signed its own
 * certificate, but it may not know the latest ones yet.
 * @returns a function for the current certificate, which throws `KeyError` while secrets are locked
 */
export function loginCertificate(authority: Authority): () => Certified {
  let kept: { readonly signer: string; readonly untilMs: number; readonly issued: Certified } | undefined
  return () => {
    const all = authority.list()
    if (
      kept === undefined ||
      Date.now() > kept.untilMs ||
      !all.some(({ certificate }) => certificate === kept?.signer)
    ) {
      const oldest = all.find(({ certificate }) => Date.parse(new X509Certificate(certificate).validTo) > Date.now())
      const { id, certificate: signer } = oldest ?? authority.resolve('default')
      kept = { signer, untilMs: Date.now() + RENEWAL_MS, issued: authority.issue([LOGIN_SERVER_HOST], id) }
    }
    return kept.issued
  }
}
