/** The versions, figures and logs of this host, for a support bundle. */
import { readdir, readFile, statfs } from 'node:fs/promises'
import { cpus, loadavg, release, uptime } from 'node:os'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { enginesFolder } from '../engine/installation/engines-folder.ts'
import { parseDistribution } from '../engine/packages/package-source.ts'
import { ownVersion } from '../system/own-version.ts'
import { isAlive } from '../system/process/process-identity.ts'
import { measureMemory } from '../system/sandbox/host-memory.ts'
import { listLogFiles, readLogFile } from './engine-logs.ts'
import type { Home } from './home/home.ts'
import { LOG_TAIL_BYTES, type OwnLogFile, type SupportFiles } from './interface/support-operations.ts'
import { readMembership } from './peers/membership.ts'
import { ProcessList } from './processes/process-list.ts'

const LOG_NAME = /^([\w-]+)\.log(?:\.\d+)?$/
/** Logs with the parameters of API calls, or of processes that handle rows. */
const PRIVATE_LOGS = ['api-calls', 'data-api', 'export', 'migration']

function isCollected(file: string): boolean {
  const name = LOG_NAME.exec(file)?.[1]
  return name !== undefined && !PRIVATE_LOGS.includes(name)
}

/** @param version of the process, whose files may have been upgraded since its start */
export async function listSupportFiles(home: Home, version = ownVersion()): Promise<SupportFiles> {
  const disk = await statfs(home.root)
  const facts = {
    borealis: version,
    node: process.version,
    linux: release(),
    distribution: parseDistribution(await readFile('/etc/os-release', 'utf8').catch(() => '')),
    architecture: process.arch,
    engines: await readdir(enginesFolder(home.root)).catch(() => []),
    time: new Date().toISOString(),
    uptimeSeconds: uptime(),
    cpus: cpus().length,
    load: loadavg(),
    ...measureMemory(),
    diskBytes: disk.blocks * disk.bsize,
    freeDiskBytes: disk.bavail * disk.bsize,
    home: home.root,
    isRoot: process.getuid?.() === 0,
    // Values may be secrets.
    settings: Object.keys(process.env).filter((name) => /^(?:BOREALIS|AWS)_/.test(name)),
    membership: readMembership(home) ?? null,
    processes: ProcessList.read(home.state).map((each) => ({ ...each, isAlive: isAlive(each) })),
  }
  return { facts, logs: (await listLogFiles(home.logs)).filter(({ name }) => isCollected(name)) }
}

/** @see SupportOperations.readOwnLog */
export async function readOwnLog(home: Home, { name, id, bytes }: OwnLogFile): Promise<string | null> {
  if (!isCollected(name)) return null
  const offset = Math.max(0, bytes - LOG_TAIL_BYTES)
  const tail = await readLogFile(home.logs, name, offset, bytes - offset, id)
  if (tail === undefined) return null
  // The rest of a line may begin inside quotes, which could then not be masked.
  const start = offset === 0 ? 0 : tail.indexOf(0x0a) + 1 || tail.length
  return (await promisify(gzip)(tail.subarray(start))).toString('base64')
}
