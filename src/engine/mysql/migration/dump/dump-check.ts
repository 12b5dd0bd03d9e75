/** Finds what prevents the import of a dump, and what it will change or leave out, as far as the file shows it. */
import { inItsFolder, openFile } from '../../../../system/files/confined-files.ts'
import { EngineError } from '../../../interface/engine-error.ts'
import type { Dump, Finding, Importer, InspectionOptions } from '../../../interface/migration.ts'
import { seriesOf } from '../../versions/versions.ts'
import { FindingList, naming, note, problem } from '../catalog/findings.ts'
import { isTimeZone } from '../catalog/system-zone.ts'
import { targetVersion } from '../catalog/target-version.ts'
import { releaseNumber } from '../connection/session.ts'
import { isCopied } from '../load/source-parameters.ts'
import { checkDefaultDatabase, type DumpHeader, readHeader } from './dump-header.ts'
import { DumpScript } from './dump-script.ts'
import { asProblem } from './losses.ts'
import { ScriptVariables } from './script-variables.ts'

const checkOptions = ({ database, settings = {} }: Dump, header: DumpHeader): Finding[] => [
  ...(header.needsDatabase ? checkDefaultDatabase(database) : []),
  ...naming(
    [settings.time_zone ?? 'SYSTEM'].filter((zone) => !isTimeZone(zone)),
    problem('the time zone is unknown', 'use an offset such as +08:00, or a name such as Europe/Berlin'),
  ),
  ...naming(
    Object.keys(settings).filter((name) => !isCopied(name)),
    problem('--source-setting has settings that imports do not copy', "set them in the cluster's parameter group"),
  ),
]

/** Lists all losses up to the first error. */
async function checkScript(
  dump: Dump,
  header: DumpHeader,
  release: number,
  { home, masterUser }: InspectionOptions,
): Promise<Finding[]> {
  const findings = new FindingList()
  const losses = new FindingList()
  const script = new DumpScript({ dump, header, release, masterUser, findings, losses })
  const variables = new ScriptVariables(header.isCompact ? '' : (dump.settings?.sql_mode ?? ''))
  const found = () => [...(dump.allowsInexact ? losses.all : losses.all.map(asProblem)), ...findings.all]
  try {
    for await (const statement of script.statements({ home })) {
      const step = script.plan(statement)
      if (step?.is !== 'set') continue
      const settings = variables.assign(step.editor)
      if (settings === undefined)
        return [
          ...found(),
          note(`line ${statement.line} computes a setting, so the rest is only checked during the load`),
        ]
      variables.setNames(script.declare(settings))
    }
    return found()
  } catch (error) {
    if (!(error instanceof EngineError)) throw error
    return [{ is: 'problem', text: error.message }, ...found()]
  }
}

export const inspectDump: Importer['inspectDump'] = async (dump, options) => {
  const { path, settings = {} } = dump
  const { home, version } = options
  await using file = await openFile(inItsFolder(path)).catch(() => undefined)
  const header = file && (await readHeader(path, { home }))
  if (file === undefined || header === undefined) return undefined
  // The earliest series accepts the most of other servers' SQL.
  const series = header.isMariadb || header.version === undefined ? '5.7' : seriesOf(header.version)
  const target = targetVersion(series, version, home)
  // The build may not be installed yet, so the check assumes the latest of its series.
  const release = releaseNumber(`${target.series}.99`)
  const problems = checkOptions(dump, header)
  return {
    description: `${header.isMariadb ? 'MariaDB' : 'MySQL'} ${header.version ?? ''}`.trim(),
    version: target.name,
    // A host of an earlier release would default to utf8mb3 on conda-forge's builds.
    parameters: { ...(settings.collation_server === undefined && { character_set_server: 'utf8mb4' }), ...settings },
    bytes: (await file.stat()).size,
    takesDumpOptions: true,
    findings: problems.length > 0 ? problems : await checkScript(dump, header, release, options),
  }
}
