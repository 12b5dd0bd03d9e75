import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import type { Authority } from '../../services/certificates/authority.ts'
import { createAuthority, issueServer } from '../../system/crypto/certificates.ts'
import { apiCertificate } from './api-certificate.ts'

it("the operator's certificate for the API is checked at the start", (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-certificate-'))
  context.after(() => rmSync(folder, { recursive: true }))
  const validity = { nowMs: Date.now(), days: 1 }
  const authority = createAuthority('test', validity)
  const { key, certificate } = issueServer(authority, ['db.example.test'], validity)
  const load = (text: string) => {
    writeFileSync(join(folder, 'api.pem'), text)
    return apiCertificate({} as Authority, () => [], join(folder, 'api.pem'))
  }
  for (const text of [key + certificate + authority.certificate, certificate + key]) assert.ok(load(text)().context)
  for (const text of ['', certificate, key, authority.key + certificate])
    assert.throws(() => load(text), /BOREALIS_API_CERTIFICATE=.*: it must be a PEM file/)
})
