/** Engines and their versions, as requests name them. */

import { ENGINES } from '../../../engine/engines.ts'
import type { EngineKind, EngineVersion } from '../../../engine/interface/engine.ts'
import { invalidCombination, invalidValue } from '../../errors/api-error.ts'

export interface VersionOfEngine {
  readonly engine: EngineKind
  readonly version: EngineVersion
}

/** All versions of all engines. */
export const availableVersions = (): VersionOfEngine[] =>
  ENGINES.flatMap((engine) => engine.versions.available().map((version) => ({ engine, version })))

/** One version for each major version of each engine. */
export const majorVersions = (): VersionOfEngine[] =>
  availableVersions().filter(
    ({ version }, index, all) => all.findIndex((each) => each.version.family === version.family) === index,
  )

/** Parameter group families. */
export const families = (): string[] => majorVersions().map(({ version }) => version.family)

export const isDefault = ({ engine, version }: VersionOfEngine): boolean =>
  engine.versions.select().name === version.name

/** @param name only AWS's name is accepted, not the short one of commands */
export function parseEngine(name: string | undefined): EngineKind {
  const engine = ENGINES.find((each) => each.name === name)
  if (engine !== undefined) return engine
  const supported = ENGINES.map((each) => each.name).join(', ')
  throw invalidValue(`Invalid DB engine: ${name}. Supported here: ${supported}.`)
}

/** @param wanted a release or a major version, `17.10` or `17`; the default version when it is not given */
export function parseVersion(engine: EngineKind, wanted: string | undefined): EngineVersion {
  const versions = engine.versions.available()
  const isKnown = versions.some(({ name, major }) => wanted === name || wanted === major)
  if (wanted !== undefined && !isKnown) {
    const available = versions.map(({ name }) => name).join(', ')
    throw invalidCombination(`Cannot find version ${wanted} for ${engine.name}. Available here: ${available}`)
  }
  return engine.versions.select(wanted)
}

/**
 * The version that a change of a cluster asks for, which may be the one it has. A major version means its default release, but
 * never an earlier one than the cluster has.
 * @param wanted undefined: the request names none
 */
export function parseUpgrade(engine: EngineKind, current: string, wanted: string | undefined): string | undefined {
  if (wanted === undefined || wanted === current) return wanted
  const { major, name } = parseVersion(engine, wanted)
  const targets = engine.versions.upgradeTargets(current)
  const names = targets.map((each) => each.name)
  if (names.includes(name)) return name
  if (wanted === major && current.startsWith(`${major}.`)) return current
  // The default release of a major version may be one that does not have the programs for an upgrade.
  const latest = wanted === major ? targets.findLast((each) => each.major === major) : undefined
  if (latest !== undefined) return latest.name
  const possible = names.length === 0 ? 'There is no later version' : `Valid targets: ${names.join(', ')}`
  throw invalidCombination(`Cannot upgrade ${engine.name} from ${current} to ${name}. ${possible}.`)
}
