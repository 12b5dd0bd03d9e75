/** Chooses the source's parameters that applications depend on. Pure. */
import type { Finding } from '../../../../interface/migration.ts'
import { CARRIED, groupValue, isChangedForServer, type SourceSetting } from '../../follow/catalog/settings.ts'
import { findingAbout } from '../target/findings.ts'

const OF_LIBRARY = /^(?:auto_explain|pg_hint_plan|pg_stat_statements|pgaudit)\./
/** Parameters that obviously belong to the old host, and are not listed. */
const OF_HOST =
  /^(?:ssl|unix_socket|log|rds\.|archive_|syslog)|_(?:file|directory)$|^(?:port|listen_addresses|cluster_name|lc_messages|max_stack_depth)$/
/** Sources that hide the server's own value from a session. */
const OVERRIDES = ['user', 'database user']

/** @param settings those of all databases, as each may override some */
export function carriedParameters(settings: readonly SourceSetting[]): {
  readonly parameters: Record<string, string>
  readonly findings: readonly Finding[]
} {
  const parameters: Record<string, string> = {}
  const others = new Set<string>()
  const hidden = new Set<string>()
  for (const each of settings) {
    const name = each.name.toLowerCase()
    if (OVERRIDES.includes(each.source) && CARRIED.includes(name)) hidden.add(name)
    if (!isChangedForServer(each)) continue
    if (CARRIED.includes(name) || OF_LIBRARY.test(name)) parameters[name] = groupValue(each)
    else if (!OF_HOST.test(name)) others.add(name)
  }
  const findings = findingAbout([...others], {
    is: 'note',
    text: "these parameters get the cluster's defaults",
    remedy: 'set those that you need in its parameter group',
  })
  const unknown = findingAbout(
    [...hidden].filter((name) => !(name in parameters)),
    {
      is: 'note',
      text: "these parameters get the cluster's defaults, as the user's own settings hide the source's values",
      remedy: 'set them in its parameter group, or import as another user',
    },
  )
  return { parameters, findings: [...findings, ...unknown] }
}
