/** Parameter group families, such as `aurora-postgresql17`: one for each major version of an engine. */
import { engineNamed } from '../../engine/engines.ts'

/** The fields that clusters, their records and requests have in common. */
export interface ClusterEngine {
  /** `EngineKind.name` */
  readonly engine: string
  readonly engineVersion: string
}

/** A release that is no longer available has the family of its major version. @throws EngineError for an unknown version */
export function parameterFamily({ engine, engineVersion }: ClusterEngine): string {
  const kind = engineNamed(engine)
  const available = kind.versions.available().find(({ major }) => `${engineVersion}.`.startsWith(`${major}.`))
  return (available ?? kind.versions.select(engineVersion)).family
}

/** Whether a release is of a later major version than a cluster. It may be one that only another region knows. */
export function isLaterMajor({ engine, engineVersion }: ClusterEngine, release: string): boolean {
  if (release === engineVersion) return false
  const majors = engineNamed(engine)
    .versions.available()
    .map(({ major }) => major)
  const majorOf = (version: string): string => majors.find((major) => `${version}.`.startsWith(`${major}.`)) ?? version
  return majorOf(release).localeCompare(majorOf(engineVersion), 'en', { numeric: true }) > 0
}
