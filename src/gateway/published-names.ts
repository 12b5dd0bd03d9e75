/**
 * Publishes the names of a region's endpoints on this machine in two ways: in a block of the hosts file, and through a DNS
 * server. If one of them fails, the other continues; if both fail, clients use addresses.
 *
 * Whether names resolve is checked with the system's resolver, so that it also counts when an administrator has configured
 * it to ask our DNS server. A check may take seconds, so changes never wait for it.
 */
import { lookup } from 'node:dns/promises'
import { stat } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { messageOf } from '../system/user-error.ts'
import { answerQuery, TTL_SECONDS } from './dns-answer.ts'
import { DnsServer } from './dns-server.ts'
import { connectAddress, connectableHost, type Endpoint, resolvesCorrectly } from './endpoint.ts'
import type { EndpointNamespace } from './endpoint-name.ts'
import { writeHostsFile } from './hosts-file.ts'
import type { NamePlaces } from './name-places.ts'
import { formatSocketAddress } from './socket-address.ts'

export interface PublishedNamesOptions extends NamePlaces {
  readonly namespace: EndpointNamespace
  /** The region's folder, which a comment in the hosts file names for administrators. */
  readonly home: string
  /** Receives messages for users. */
  readonly say: (line: string) => void
  /** Finds the addresses of a name as other programs on this machine do; for tests. */
  readonly resolve?: (name: string) => Promise<readonly string[]>
}

/** The state of the names, for `borealis status`. */
export interface NamesStatus {
  readonly domain: string
  /** null when the file does not contain the names. */
  readonly hostsFile: string | null
  readonly dns: string | null
  /** Why names do not resolve on this host, and what to do instead; null when they do. */
  readonly advice: string | null
}

/** When another program (a DHCP client, a container runtime, an editor) removes the names, they are back after this time. */
const CHECK_MS = 5000
/** Names that do not resolve are tried less and less often, because the queries may go to a third party's DNS server. */
const CHECKS_BETWEEN_TRIES_MAX = 64
/** A resolver that waits for its own DNS servers does not know these names. */
const RESOLVE_MS_MAX = 2000
/** A caching resolver may return its old answer after a change, until the TTL has passed. */
const CACHED_MS_MAX = 2 * TTL_SECONDS * 1000

const resolveHere = async (name: string): Promise<string[]> =>
  (await lookup(name, { family: 4, all: true })).map(({ address }) => address)

export class PublishedNames {
  readonly namespace: EndpointNamespace
  readonly #options: PublishedNamesOptions
  #endpoints: readonly Endpoint[] = []
  #dns: DnsServer | undefined
  /** DNS answers so far for each name with several addresses: each answer starts with the next address. */
  readonly #rotations = new Map<string, number>()
  #timer: NodeJS.Timeout | undefined

  #hostsProblem: string | undefined
  /** Inode, size and time of the hosts file when it was last found to be right. */
  #hostsVersion: string | undefined
  /** Whether endpoints were published since the last change of the hosts file began. */
  #isUnwritten = false
  /** Runs one change of the hosts file at a time. */
  #writes: Promise<unknown> = Promise.resolve()

  /** The addresses that each name resolved to in its last try, and the endpoint that it had then. */
  readonly #resolved = new Map<string, { readonly endpoint: Endpoint; readonly addresses: readonly string[] }>()
  #lastAdvice: string | null = null
  #checks = 0
  /** The number of the check that tries again to resolve the names, and how many checks are between that try and the next. */
  #nextTry = 0
  #checksBetweenTries = 1
  #tries: Promise<void> = Promise.resolve()

  private constructor(options: PublishedNamesOptions) {
    this.#options = options
    this.namespace = options.namespace
  }

  static async open(options: PublishedNamesOptions): Promise<PublishedNames> {
    const names = new PublishedNames(options)
    await names.#startDnsServer()
    names.#timer = setInterval(() => void names.#check(), CHECK_MS).unref()
    return names
  }

  async #startDnsServer(): Promise<void> {
    const { dnsAddresses, namespace, say } = this.#options
    let problem: string | undefined
    for (const address of dnsAddresses) {
      const zone = () => ({
        domain: namespace.domain,
        address: address.address,
        endpoints: this.#endpoints,
        nextRotation: (dnsName: string) => this.#nextRotation(dnsName),
      })
      try {
        this.#dns = await DnsServer.listen(address, (request, transport) => answerQuery(request, zone(), transport))
        return
      } catch (error) {
        problem = messageOf(error)
      }
    }
    if (problem !== undefined) say(`the DNS server for endpoint names cannot start: ${problem}`)
  }

  /**
   * Replaces all endpoints. DNS has the new ones when this returns, the hosts file when the promise resolves; which names
   * resolve is known later (`resolutionChecked`).
   * @param endpoints the names of objects that were published before are not tried again, if they resolved
   */
  async publish(endpoints: readonly Endpoint[]): Promise<void> {
    this.#endpoints = endpoints
    const names = new Set(endpoints.map(({ dnsName }) => dnsName))
    for (const byName of [this.#rotations, this.#resolved])
      for (const name of byName.keys()) if (!names.has(name)) byName.delete(name)
    this.#checksBetweenTries = 1
    this.#isUnwritten = true
    const written = this.#afterOtherWrites(async () => {
      // The write of an earlier call has included them.
      if (!this.#isUnwritten) return false
      this.#hostsVersion = undefined
      this.#isUnwritten = false
      return this.#updateHostsFile()
    })
    void this.#tryNames(endpoints, written)
    await written
  }

  /** Resolves when it is known which of the names published last resolve. */
  resolutionChecked(): Promise<void> {
    return this.#tries
  }

  #nextRotation(dnsName: string): number {
    const rotation = this.#rotations.get(dnsName) ?? 0
    this.#rotations.set(dnsName, rotation + 1)
    return rotation
  }

  #afterOtherWrites(write: () => Promise<boolean>): Promise<boolean> {
    const done = this.#writes.then(write)
    this.#writes = done
    return done
  }

  async #check(): Promise<void> {
    this.#checks++
    const isDue = this.#checks >= this.#nextTry && this.status().advice !== null
    if ((await this.#afterOtherWrites(() => this.#updateHostsFile())) || isDue) await this.#tryNames(this.#endpoints)
  }

  /** @returns whether the file had to be changed */
  async #updateHostsFile(): Promise<boolean> {
    const { hostsFile, namespace, home } = this.#options
    if (hostsFile === null) return false
    try {
      const { ino, size, ctimeMs } = await stat(hostsFile)
      const version = `${ino} ${size} ${ctimeMs}`
      if (version === this.#hostsVersion) return false
      // Set before the attempt: a failed one is repeated only after the file has changed.
      this.#hostsVersion = version
      const entries = this.#endpoints.flatMap((endpoint) => {
        const address = connectAddress(endpoint)
        return address === undefined ? [] : [{ name: endpoint.dnsName, address }]
      })
      const isChanged = await writeHostsFile(hostsFile, { hash: namespace.hash, home }, entries)
      this.#hostsProblem = undefined
      // Another program may have written right after us, so only a file that needed no change counts as right.
      if (isChanged) this.#hostsVersion = undefined
      return isChanged
    } catch (error) {
      this.#hostsProblem = messageOf(error)
      return false
    }
  }

  // -------------------------------------------------------------- whether names resolve

  /** Tries run one after another, and are skipped for endpoints that have been replaced. */
  #tryNames(endpoints: readonly Endpoint[], written?: Promise<unknown>): Promise<void> {
    this.#tries = this.#tries
      .then(() => written)
      .then(() => (endpoints === this.#endpoints ? this.#resolveNames(endpoints) : undefined))
    return this.#tries
  }

  async #resolveNames(endpoints: readonly Endpoint[]): Promise<void> {
    const didResolve = this.#resolved.size > 0
    await this.#lookUpAll(endpoints)
    if (didResolve && this.status().advice !== null && endpoints === this.#endpoints) {
      await pause(CACHED_MS_MAX, undefined, { ref: false })
      await this.#lookUpAll(endpoints)
    }
    if (endpoints !== this.#endpoints) return
    const { advice } = this.status()
    if (advice !== null && advice !== this.#lastAdvice) this.#options.say(advice)
    this.#lastAdvice = advice
    this.#nextTry = this.#checks + this.#checksBetweenTries
    this.#checksBetweenTries = Math.min(2 * this.#checksBetweenTries, CHECKS_BETWEEN_TRIES_MAX)
  }

  /** One name at a time: each lookup reads the whole hosts file, on a thread that also serves the region's files. */
  async #lookUpAll(endpoints: readonly Endpoint[]): Promise<void> {
    const [first, ...others] = endpoints.filter((endpoint) => connectAddress(endpoint) !== undefined)
    // When the first name is unknown, all are: the others would only cost time.
    if (first === undefined || !(await this.#lookUp(first))) return this.#resolved.clear()
    for (const endpoint of others) {
      if (endpoints !== this.#endpoints) return
      const last = this.#resolved.get(endpoint.dnsName)
      if (last?.endpoint !== endpoint || !resolvesCorrectly(endpoint, last.addresses)) await this.#lookUp(endpoint)
    }
  }

  /** @returns whether the name has any address */
  async #lookUp(endpoint: Endpoint): Promise<boolean> {
    const addresses = await this.#resolve(endpoint.dnsName)
    this.#resolved.set(endpoint.dnsName, { endpoint, addresses })
    return addresses.length > 0
  }

  async #resolve(name: string): Promise<readonly string[]> {
    const { resolve = resolveHere } = this.#options
    return Promise.race([resolve(name), pause(RESOLVE_MS_MAX, [], { ref: false })]).catch(() => [])
  }

  /** @see connectableHost */
  connectableHost(endpoint: Endpoint): string {
    return connectableHost(endpoint, this.#resolved.get(endpoint.dnsName)?.addresses)
  }

  /** The addresses that each name resolved to in its last try. */
  resolvedAddresses(): Record<string, readonly string[]> {
    return Object.fromEntries([...this.#resolved].map(([name, { addresses }]) => [name, addresses]))
  }

  status(): NamesStatus {
    const { namespace, hostsFile } = this.#options
    const isWritten = hostsFile !== null && this.#hostsProblem === undefined
    const dns = this.#dns === undefined ? null : formatSocketAddress(this.#dns.address)
    const names = { domain: namespace.domain, hostsFile: isWritten ? hostsFile : null, dns }
    if (this.#endpoints.every((endpoint) => this.connectableHost(endpoint) === endpoint.dnsName))
      return { ...names, advice: null }
    const reason = isWritten
      ? `they are in ${hostsFile}, but the system's resolver does not use it`
      : (this.#hostsProblem ?? 'BOREALIS_HOSTS_FILE is none')
    const server = dns === null ? '' : `, or let the system's resolver ask ${dns} for ${namespace.domain}`
    return { ...names, advice: `names do not resolve on this host (${reason}): connect to the address${server}` }
  }

  /** Removes the names from the hosts file, and stops the DNS server. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
    await this.publish([])
    await this.#dns?.close()
  }
}
