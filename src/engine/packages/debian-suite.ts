/** Opens a suite of Debian on any host with `apt-get`, also after the suite has dropped the release that we need. */
import { existsSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { PackageClient, type PackageClientOptions } from './package-client.ts'
import {
  DEBIAN_KEYS,
  type DebianSuite,
  debianSource,
  HOST_REPOSITORIES,
  hostRepositories,
  type PackageSource,
  snapshotSource,
} from './package-source.ts'

type SuiteOptions = Omit<PackageClientOptions, 'source'>

export interface WantedPackage {
  readonly name: string
  /** The leading numbers of its version, such as `9.7`. */
  readonly series: string
}

const openSource = async (source: PackageSource, options: SuiteOptions): Promise<PackageClient> =>
  PackageClient.open({ ...options, source, folder: await mkdtemp(join(options.folder, 'index-')) })

/** Other distributions have Debian's keys in a package, which is signed by keys that the host already trusts. */
async function debianKeys(folder: string): Promise<string> {
  if (existsSync(DEBIAN_KEYS)) return DEBIAN_KEYS
  const prefix = join(folder, 'keys')
  const client = await openSource(HOST_REPOSITORIES, { folder, omitted: [] })
  await client.install(['debian-archive-keyring'], prefix)
  return join(prefix, DEBIAN_KEYS)
}

/** Opens the snapshot only if the suite responds without the package, as the snapshot lacks later security fixes. */
export async function openOffering(
  { name, series }: WantedPackage,
  present: PackageSource,
  snapshot: PackageSource,
  options: SuiteOptions,
): Promise<PackageClient> {
  const client = await openSource(present, options)
  const isOffered = (await client.offeredVersions(name)).some((version) => version.startsWith(`${series}.`))
  return isOffered ? client : openSource(snapshot, options)
}

/** @throws EngineError */
export async function openDebianSuite(
  suite: DebianSuite,
  options: SuiteOptions,
  wanted?: WantedPackage,
): Promise<PackageClient> {
  const keys = await debianKeys(options.folder)
  const present = debianSource(suite, await hostRepositories(), keys)
  return suite.snapshot === undefined || wanted === undefined
    ? openSource(present, options)
    : openOffering(wanted, present, snapshotSource(suite.name, suite.snapshot, keys), options)
}
