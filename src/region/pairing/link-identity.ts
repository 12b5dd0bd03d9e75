/** The description and the certificate by which paired regions know this one. */
import type { DatabaseSync } from 'node:sqlite'
import type { EndpointNamespace } from '../../gateway/endpoint-name.ts'
import type { Machine } from '../../host/peers/machine.ts'
import type { PeerCredentials } from '../../host/peers/membership.ts'
import type { LinkAddress, PairedRegion, RegionAccount } from '../../link/interface/paired-region.ts'
import { RECORD_FORMAT } from '../../protocol/record.ts'
import { type LinkSettings, regionAccounts } from '../../records/regions/paired-regions.ts'
import { openSecret, sealSecret } from '../../records/sealing/secret-texts.ts'
import { type Certified, createAuthority, issuePeer } from '../../system/crypto/certificates.ts'
import { clockDistanceMs } from '../../system/time/wall-clock.ts'

export interface LinkIdentityOptions {
  readonly database: DatabaseSync
  readonly names: EndpointNamespace
  /** The authorities of database servers. */
  readonly authority: { readonly certificate: string }
  /** undefined on a single host. */
  readonly machines: { readonly self: string; list(): readonly Machine[] } | undefined
}

/** The authority is never replaced, so a pairing outlasts any interruption and any rotation of the servers' authorities. */
const AUTHORITY_DAYS = 100 * 365
const CERTIFICATE_DAYS = 30
/** Certificates are valid from an hour before their issue, so one also fits a clock that was set back. */
const RENEW_AFTER_MS = 30 * 60_000

export class LinkIdentity {
  readonly #options: LinkIdentityOptions
  #issued: { readonly credentials: PeerCredentials; readonly atMs: number } | undefined

  constructor(options: LinkIdentityOptions) {
    this.#options = options
  }

  get name(): string {
    return this.#options.names.region
  }

  /** The address of this host in a region with several. */
  get hostAddress(): string | undefined {
    const { machines } = this.#options
    return machines?.list().find(({ name }) => name === machines.self)?.address
  }

  /** @throws KeyError while secrets are locked */
  newAuthority(): Certified {
    const { database, names } = this.#options
    const validity = { nowMs: Date.now(), days: AUTHORITY_DAYS }
    const { certificate, key } = createAuthority(`Borealis links ${names.region}`, validity)
    return { certificate, key: sealSecret(database, key, 'authority') }
  }

  /** The certificate exists only in memory, and is renewed when it is asked for. @throws KeyError while secrets are locked */
  credentials({ authority: { certificate, key } }: LinkSettings, nowMs = Date.now()): PeerCredentials {
    const issued = this.#issued
    const isFresh = issued !== undefined && clockDistanceMs(issued.atMs, nowMs) < RENEW_AFTER_MS
    if (isFresh && issued.credentials.authorityCertificate === certificate) return issued.credentials
    const signer = { certificate, key: openSecret(this.#options.database, key, 'authority') }
    const own = issuePeer(signer, [this.name], { nowMs, days: CERTIFICATE_DAYS })
    const credentials = { ...own, authorityCertificate: certificate }
    this.#issued = { credentials, atMs: nowMs }
    return credentials
  }

  listenAddress({ listen }: LinkSettings): LinkAddress {
    return { address: this.hostAddress ?? listen.address, port: listen.port }
  }

  accounts(): RegionAccount[] {
    return regionAccounts(this.#options.database)
  }

  describe(settings: LinkSettings): PairedRegion {
    const { names, authority, machines } = this.#options
    const { advertised, listen } = settings
    const managers = machines?.list().filter(({ isManager }) => isManager) ?? [listen]
    return {
      ...{ name: names.region, hash: names.hash, domain: names.domain },
      addresses: advertised === null ? managers.map(({ address }) => ({ address, port: listen.port })) : [advertised],
      linkAuthority: settings.authority.certificate,
      serverAuthorities: authority.certificate,
      accounts: this.accounts(),
      recordFormat: RECORD_FORMAT,
    }
  }
}
