/** The places from which the program `etcd` is downloaded. */
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { openDebianSuite } from '../../engine/packages/debian-suite.ts'
import { PackageClient } from '../../engine/packages/package-client.ts'
import { HOST_REPOSITORIES } from '../../engine/packages/package-source.ts'
import { downloadPinned, type PinnedFile } from '../../engine/packages/pinned-download.ts'
import { runProgram } from '../../engine/process/program.ts'

export interface EtcdSource {
  readonly name: string
  /** The release, if it is known before the download. */
  readonly version?: string
  /** @param folder an empty directory @returns the path of the program in it */
  unpack(folder: string): Promise<string>
}

export const PACKAGED_PROGRAM = 'usr/bin/etcd'
const UNPACK_DEADLINE_MS = 120_000

const packagedEtcd = (name: string, open: (folder: string) => Promise<PackageClient>): EtcdSource => ({
  name,
  async unpack(folder) {
    const prefix = await mkdtemp(join(folder, 'prefix-'))
    await (await open(folder)).unpackAlone(['etcd-server'], prefix, [])
    return join(prefix, PACKAGED_PROGRAM)
  },
})

export const debianEtcd = (name: string): EtcdSource =>
  packagedEtcd(`Debian ${name}`, (folder) => openDebianSuite({ name, hasSecurity: false }, { folder, omitted: [] }))

export const HOST_ETCD = packagedEtcd(HOST_REPOSITORIES.name, (folder) =>
  PackageClient.open({ folder, source: HOST_REPOSITORIES, omitted: [] }),
)

export const archivedEtcd = (version: string, file: PinnedFile): EtcdSource => ({
  name: `etcd's release ${version}`,
  version,
  async unpack(folder) {
    const archive = join(folder, 'etcd.tar.gz')
    await downloadPinned(file, archive)
    const options = ['-xzf', archive, '-C', folder, '--strip-components=1', '--no-same-owner']
    const { status, errors } = await runProgram('tar', options, { deadlineMs: UNPACK_DEADLINE_MS })
    if (status !== 0) throw new Error(`it cannot be unpacked: ${errors.trim().split('\n')[0]}`)
    return join(folder, 'etcd')
  },
})

/**
 * The SHA-256 hashes of static builds by etcd's makers, newest first. They need no package manager, and they remain when Debian
 * moves on, so a region can still add hosts, and upgrade by one minor version at a time.
 */
const RELEASES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '3.6.14': {
    amd64: 'ffe840ff9295808e88cce2794a18a5ac87f12a5203c8314d0bf6aa119b41bac5',
    arm64: 'fa1b80565ee6fc2df1ae6f57a508b221f3ecc7d591c317c581cd8281b0842b3e',
  },
  '3.5.33': {
    amd64: '5025b5b24d81a9616b6e284ccd439b9a3df055ef8fdcdc142af3ec8f6a3b3c95',
    arm64: '0764c5c0acef155f4bfa0487791cc5776adef66315bf16ec0653883bfd463a90',
  },
}

const ARCHITECTURE = process.arch === 'x64' ? 'amd64' : process.arch

const RELEASED_ETCD = Object.entries(RELEASES).flatMap(([version, { [ARCHITECTURE]: sha256 }]) => {
  const url = `https://github.com/etcd-io/etcd/releases/download/v${version}/etcd-v${version}-linux-${ARCHITECTURE}.tar.gz`
  return sha256 === undefined ? [] : archivedEtcd(version, { url, sha256 })
})

/** Packages come first: they get security fixes, and many hosts reach only a mirror. */
export const ETCD_SOURCES: readonly EtcdSource[] = [
  debianEtcd('sid'),
  debianEtcd('stable'),
  HOST_ETCD,
  ...RELEASED_ETCD,
]
