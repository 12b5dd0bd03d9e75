/** Names of this region's endpoints: its unique part, the settings, and where the names are published. */
import { existsSync } from 'node:fs'
import { type EndpointNamespace, namespaceProblem } from '../../gateway/endpoint-name.ts'
import { writeHostsFile } from '../../gateway/hosts-file.ts'
import { configuredNamePlaces, type NamePlaces } from '../../gateway/name-places.ts'
import { keptRequest } from '../../host/clients/kept-requests.ts'
import type { Home } from '../../host/home/home.ts'
import { readMembership } from '../../host/peers/membership.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { configuredRegion, DEFAULT_REGION } from '../../records/names/region-name.ts'
import { randomId } from '../../system/crypto/random-id.ts'
import { UserError } from '../../system/user-error.ts'
import { RegistryFile } from '../../volume/registry/real-registry-file.ts'
import { type Registry, update } from '../../volume/registry/registry.ts'

const IDENTITY = 'region/identity'
const FORMAT = 1

export type RegionIdentity = Pick<EndpointNamespace, 'hash' | 'region'>

/** The length of the hash in Aurora's names: 62 bits. */
const HASH_CHARS = 12

/**
 * Created once for each home, and kept when the home is moved.
 * @param wanted the region's name
 * @throws UserError when the home has another one
 */
export async function regionIdentity(registry: Registry, wanted?: string): Promise<RegionIdentity> {
  await update(
    registry,
    IDENTITY,
    (value) =>
      value ?? JSON.stringify({ format: FORMAT, hash: randomId(HASH_CHARS), region: wanted ?? DEFAULT_REGION }),
  )
  const raw = JSON.parse((await registry.get(IDENTITY))?.value ?? '{}') as RegionIdentity & { readonly format: number }
  if (raw.format !== FORMAT)
    throw new VolumeError('UnsupportedFormat', `the region's identity has format ${raw.format}`)
  if (wanted !== undefined && wanted !== raw.region)
    throw new UserError(
      `BOREALIS_REGION=${wanted}: the region in this home is ${raw.region}, which cannot be changed. Use another BOREALIS_HOME`,
    )
  return { hash: raw.hash, region: raw.region }
}

/** Gives a new home the identity of a lost region. */
export async function adoptIdentity(registry: Registry, { hash, region }: RegionIdentity): Promise<void> {
  await update(registry, IDENTITY, () => JSON.stringify({ format: FORMAT, hash, region }))
}

export interface NameSettings extends NamePlaces {
  /** undefined: that of the home, or the default in a new one. */
  readonly region?: string | undefined
  readonly domain: string
}

/**
 * BOREALIS_REGION, BOREALIS_DOMAIN, BOREALIS_HOSTS_FILE and BOREALIS_DNS.
 * @throws UserError
 */
export function nameSettings(env: Readonly<Record<string, string | undefined>> = process.env): NameSettings {
  const { BOREALIS_DOMAIN: domain } = env
  const region = configuredRegion(env)
  const settings = {
    ...(region === undefined ? {} : { region }),
    // A fully qualified name may end with a dot.
    domain: (domain?.trim().replace(/(?<=.)\.$/, '') || 'rds.borealis.internal').toLowerCase(),
    ...configuredNamePlaces(env),
  }
  const problem = namespaceProblem({
    hash: '0'.repeat(HASH_CHARS),
    region: region ?? DEFAULT_REGION,
    domain: settings.domain,
  })
  if (problem !== undefined) throw new UserError(`BOREALIS_DOMAIN: ${problem}`)
  return settings
}

/** @see regionIdentity */
export const regionNamespace = async (
  registry: Registry,
  { region, domain }: NameSettings,
): Promise<EndpointNamespace> => ({
  ...(await regionIdentity(registry, region)),
  domain,
})

/** A host of several has no registry without the others, but has kept the endpoints that it has published. */
async function publishedHash(home: Home): Promise<string | undefined> {
  if (readMembership(home) !== undefined) return keptRequest(home, 'publishEndpoints')?.namespace.hash
  if (!existsSync(home.registry)) return undefined
  const registry = RegistryFile.open(home.registry)
  try {
    return (await regionIdentity(registry)).hash
  } finally {
    registry.close()
  }
}

/** Removes the names that a killed agent has left in the hosts file. The caller holds the lock of the home. */
export async function removePublishedNames(home: Home, { hostsFile }: NameSettings): Promise<void> {
  if (hostsFile === null || !existsSync(hostsFile)) return
  try {
    const hash = await publishedHash(home)
    if (hash !== undefined) await writeHostsFile(hostsFile, { hash, home: home.root }, [])
  } catch (cause) {
    throw new UserError(`the region's names are still in ${hostsFile}: remove the lines between its markers`, { cause })
  }
}
