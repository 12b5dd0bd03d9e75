import { SignatureV4 } from '@smithy/signature-v4'
import { Sha256 } from '../../../src/system/crypto/sha256.ts'

export interface Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}

/** A token of IAM for a database, as `@aws-sdk/rds-signer` makes it. */
export async function loginToken(
  credentials: Credentials,
  hostname: string,
  user: string,
  region = 'local-1',
  port = 5432,
): Promise<string> {
  const signer = new SignatureV4({ service: 'rds-db', region, credentials, sha256: Sha256 })
  const host = `${hostname}:${port}`
  const request = { method: 'GET', protocol: 'https', hostname, port, path: '/', headers: { host } }
  const { query = {} } = await signer.presign(
    { ...request, query: { Action: 'connect', DBUser: user } },
    { expiresIn: 900 },
  )
  return `${host}/?${new URLSearchParams(query as Record<string, string>).toString().replaceAll('+', '%20')}`
}
