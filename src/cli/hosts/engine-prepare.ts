/** `borealis engine prepare`: downloads the programs of a region into a directory (`host/home/prepared-engines.ts`). */
import { existsSync } from 'node:fs'
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DEFAULT_ENGINE, ENGINES, engineNamed } from '../../engine/engines.ts'
import { enginesFolder } from '../../engine/installation/engines-folder.ts'
import { syncFolder } from '../../engine/installation/installation-folder.ts'
import { installDuckDb } from '../../engine/packages/duckdb.ts'
import { resolveVersion } from '../../engine/versions/version-names.ts'
import { downloadEtcd } from '../../host/etcd/etcd-program.ts'
import { completionMarker } from '../../host/home/prepared-engines.ts'
import { ENGINE_MAJOR as DSQL_MAJOR } from '../../records/clusters/dsql-records.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/engine.ts'
import { parsePath } from '../input/typed-values.ts'
import { print } from '../output/print.ts'
import type { Inputs } from '../usage/definition.ts'

/** A template must come from the very build that a home has, which may be older. Each home makes its own. */
const TEMPLATE = /template-/
/** The programs of conda-forge contain the path at which they were installed. */
const NOT_RELOCATABLE = /-conda|-build-/

/** @throws UsageError, EngineError */
function parseBuild(text: string) {
  const [name = '', version, ...rest] = text.split(':')
  if (!version || rest.length > 0) throw new UsageError(`--also ${text}: the value must be ENGINE:VERSION`)
  const engine = engineNamed(name)
  return { engine, version: resolveVersion(engine, version).build.name }
}

export async function prepare({ positionals, values }: Inputs<typeof definition>['prepare']): Promise<void> {
  const directory = parsePath(positionals[0])
  const builds = [
    ...ENGINES.map((engine) => ({ engine, version: engine.versions.select().name })),
    { engine: DEFAULT_ENGINE, version: DEFAULT_ENGINE.versions.select(DSQL_MAJOR).name },
    ...values.also.map(parseBuild),
  ]
  if (existsSync(directory) && (await readdir(directory)).length > 0)
    throw new UserError(`${directory} is not empty: choose a new directory`)
  const engines = enginesFolder(directory)
  await mkdir(engines, { recursive: true, mode: 0o755 })
  try {
    for (const { engine, version } of builds) {
      print(`downloading ${engine.productName} ${version}`)
      await engine.programs.install(directory, version)
      if ((await readdir(engines)).some((name) => NOT_RELOCATABLE.test(name)))
        throw new UserError(`${engine.productName} ${version} comes from conda-forge, whose programs cannot be copied`)
    }
    print('downloading etcd and DuckDB')
    await downloadEtcd(directory)
    await installDuckDb(directory)
  } catch (error) {
    await rm(engines, { recursive: true, force: true })
    throw error
  }
  for (const name of await readdir(engines)) if (TEMPLATE.test(name)) await rm(join(engines, name), { recursive: true })
  await syncFolder(directory)
  await writeFile(completionMarker(directory), '', { flush: true })
  print(`${directory} is complete: start hosts with BOREALIS_PREPARED_ENGINES set to it, or to a copy`)
}
