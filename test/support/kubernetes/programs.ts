/** Unpacks the programs of Kubernetes from conda-forge and Debian. Nothing is installed on the machine. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { moveIntoPlace, withTemporaryFolder } from '../../../src/engine/installation/installation-folder.ts'
import { installFromCondaForge } from '../../../src/engine/packages/conda-forge.ts'

const CACHE = join(import.meta.dirname, '../../../node_modules/.cache/borealis')

const HELM = 'kubernetes-helm=4.2.0'
const CONDA = ['kubernetes-server=1.34.3', 'kubernetes-client=1.34.3', HELM, 'etcd=3.4.16', 'coredns=1.8.4']
const DEBIAN = [
  ...['containerd', 'runc', 'containernetworking-plugins', 'catatonit', 'iptables'],
  ...['libip4tc2', 'libip6tc2', 'libxtables12', 'libnftnl11', 'libnetfilter-conntrack3', 'libnfnetlink0'],
]

async function cached(name: string, fill: (directory: string) => Promise<void>): Promise<string> {
  const directory = join(CACHE, name)
  if (existsSync(directory)) return directory
  await withTemporaryFolder(directory, async (temporary) => {
    await fill(temporary)
    await moveIntoPlace(temporary, directory)
  })
  return directory
}

/** @returns the path of the program */
export const installHelm = async (): Promise<string> =>
  join(
    await cached('helm-4.2.0', (directory) => installFromCondaForge([HELM], join(directory, 'conda'))),
    'conda/bin/helm',
  )

/** @returns the directory with `conda` and `debian` */
export const installKubernetes = (): Promise<string> =>
  cached('kubernetes-1.34.3', async (directory) => {
    await installFromCondaForge(CONDA, join(directory, 'conda'))
    const cwd = join(directory, 'debs')
    mkdirSync(cwd)
    execFileSync('apt-get', ['--quiet', 'download', ...DEBIAN], { cwd, stdio: 'pipe' })
    for (const file of readdirSync(cwd)) execFileSync('dpkg', ['--extract', file, '../debian'], { cwd })
  })
