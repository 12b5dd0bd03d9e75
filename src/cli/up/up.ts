/** `borealis up`: checks the arguments. Only the process that runs the region loads its modules. */

import { ENGINES, engineNamed } from '../../engine/engines.ts'
import { offerAddedServers } from '../../engine/interface/added-servers.ts'
import type { EngineKind } from '../../engine/interface/engine.ts'
import type { Home } from '../../host/home/home.ts'
import { checkExportFolder, configuredExportFolders, EXPORT_FOLDERS } from '../../jobs/exports/export-folders.ts'
import { nodeOptionsFrom } from '../../storage/context/node-options.ts'
import { recordFormatMax } from '../../storage/zone/real-format-limit.ts'
import { diskCacheBytes } from '../../system/process/disk-cache-size.ts'
import { planPageWorkers } from '../../system/process/page-worker-plan.ts'
import { UsageError } from '../../system/user-error.ts'
import type { definition } from '../definitions/up.ts'
import { parseCopies, parseListenAddress, parseMemory, parseReaders } from '../input/arguments.ts'
import { parsePath } from '../input/typed-values.ts'
import type { Input } from '../usage/definition.ts'
import type { UpOptions } from './up-options.ts'

/** @throws UsageError unless the engine can use an installed server */
function pathVariableOf({ programs: { pathVariable } }: EngineKind): string {
  if (pathVariable !== undefined) return pathVariable
  const able = ENGINES.filter((each) => each.programs.pathVariable !== undefined).map(
    ({ shortName }) => `--engine ${shortName}`,
  )
  throw new UsageError(`--engine-path needs ${able.join(' or ')}`)
}

/** The region reads them from its environment. @throws UserError */
async function listExportFolders(given: readonly string[]): Promise<void> {
  const folders = given.map(parsePath)
  for (const folder of folders) {
    if (folder.includes(',')) throw new UsageError(`--export-folder ${folder}: the path must not contain a comma`)
    await checkExportFolder(folder)
  }
  if (folders.length > 0) process.env[EXPORT_FOLDERS] = folders.join(',')
  configuredExportFolders()
}

export async function run(home: Home, { values }: Input<typeof definition>): Promise<void> {
  const memoryMib = parseMemory(values['memory-mib'])
  nodeOptionsFrom(values.set)
  planPageWorkers()
  diskCacheBytes(0)
  recordFormatMax()
  const readers = parseReaders(values.readers)
  const copies = values.copies === undefined ? undefined : parseCopies(values.copies)
  const engine = engineNamed(values.engine)
  if (values['engine-path'] !== undefined) process.env[pathVariableOf(engine)] = parsePath(values['engine-path'])
  offerAddedServers(home.root)
  await listExportFolders(values['export-folder'])
  const options: UpOptions = {
    home,
    demo: !values['no-demo'],
    engine: engine.shortName,
    readers,
    copies,
    listen: values.listen === undefined ? undefined : parseListenAddress(values.listen),
    nodeSettings: values.set,
    memoryMib,
    takesOverBackups: values['take-over-backups'],
  }
  if (values.detach) await (await import('./up-detached.ts')).startInBackground(options)
  else await (await import('./up-host.ts')).runHost(options)
}
