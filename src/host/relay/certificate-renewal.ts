/**
 * Renews the certificate of a host. Each host that has the key of the authority issues them, so no manager has to be active.
 * The host's key stays the same: only one file changes, and programs that read it never find a pair that does not match.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { writeDurably } from '../../system/files/secret-file.ts'
import { messageOf } from '../../system/user-error.ts'
import type { Home } from '../home/home.ts'
import { isSignedBy, issueHostCertificate } from '../peers/host-certificates.ts'
import type { Machine } from '../peers/machine.ts'
import { type Membership, type PeerCredentials, peerFiles, readCredentials } from '../peers/membership.ts'
import { connectToPeer } from '../peers/peer-connection.ts'

/** Leaves two thirds of its lifetime for attempts. */
const RENEWED_AFTER = 1 / 3
const ANSWER_MS_MAX = 10_000

function isDue({ validFromDate, validToDate }: X509Certificate): boolean {
  const used = (Date.now() - validFromDate.getTime()) / (validToDate.getTime() - validFromDate.getTime())
  return used < 0 || used > RENEWED_AFTER
}

/** Issues a new certificate for the key of an earlier one. @returns undefined unless this host has the key of the authority */
export function reissue(home: Home, machine: Machine, earlier: string): string | undefined {
  const files = peerFiles(home)
  if (!existsSync(files.authorityKey)) return undefined
  const certificate = readFileSync(files.authorityCertificate, 'utf8')
  return issueHostCertificate({ certificate, key: readFileSync(files.authorityKey, 'utf8') }, machine, earlier)
}

async function askIssuer(credentials: PeerCredentials, issuer: Machine): Promise<string> {
  const socket = await connectToPeer(credentials, issuer, 'certificate')
  const late = setTimeout(() => socket.destroy(new Error(`${issuer.name} does not respond`)), ANSWER_MS_MAX)
  return text(socket).finally(() => clearTimeout(late))
}

/** @throws Error for a certificate with which this host would be worse off */
function store(home: Home, { key, authorityCertificate }: PeerCredentials, pem: string): void {
  const certificate = new X509Certificate(pem)
  if (!isSignedBy(certificate, authorityCertificate) || !certificate.checkPrivateKey(createPrivateKey(key)))
    throw new Error('the new certificate does not match the key of this host or the CA')
  if (isDue(certificate)) throw new Error('the clocks of the hosts differ')
  writeDurably(peerFiles(home).certificate, pem, 0o600)
}

/** @returns whether the certificate was replaced @throws Error when it is due, and no host issues a new one */
export async function renewCertificate(home: Home, { self, machines }: Membership): Promise<boolean> {
  const credentials = readCredentials(home)
  const current = new X509Certificate(credentials.certificate)
  const own = machines.find(({ name }) => name === self)
  if (own === undefined || !isDue(current)) return false
  let problem = 'no host has the key of the CA'
  for (const issuer of [own, ...machines.filter((each) => each.isManager && each !== own)]) {
    try {
      const pem = issuer === own ? reissue(home, own, credentials.certificate) : await askIssuer(credentials, issuer)
      if (pem === undefined) continue
      store(home, credentials, pem)
      return true
    } catch (error) {
      problem = messageOf(error)
    }
  }
  throw new Error(`the certificate of this host is valid until ${current.validTo}, and cannot be renewed: ${problem}`)
}
