/** The engines' log files, with the names that RDS gives them: `error/postgresql.log.2026-11-20-1400`. */
import { posix } from 'node:path'
import type { EngineKind } from '../../engine/interface/engine.ts'
import type { InstanceHosts } from '../../host/interface/host-agent.ts'
import type { LogFile } from '../../records/clusters/descriptions.ts'

const publicName = (engine: EngineKind, name: string): string => `${engine.logs.category(name)}/${name}`

export async function logFilesOf(
  hosts: InstanceHosts,
  engine: EngineKind,
  instance: string,
): Promise<readonly LogFile[]> {
  const files = await hosts.logFiles(instance)
  return files.map((each) => ({ ...each, name: publicName(engine, each.name) }))
}

/** @returns undefined when there is no such file */
export async function readLogFileOf(
  hosts: InstanceHosts,
  engine: EngineKind,
  instance: string,
  name: string,
  offset: number,
  length: number,
): Promise<Uint8Array | undefined> {
  const fileName = posix.basename(name)
  return name === publicName(engine, fileName) ? hosts.readLogFile(instance, fileName, offset, length) : undefined
}
