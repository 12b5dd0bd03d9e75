/** The logs of a cluster that are exported to CloudWatch Logs. */
import type { CloudwatchLogsExportConfiguration } from '@aws-sdk/client-rds'
import { engineNamed } from '../../../engine/engines.ts'
import type { Cluster } from '../../../records/clusters/descriptions.ts'
import { exportableLogs } from '../../../services/logs/log-exports.ts'
import { invalidCombination } from '../../errors/api-error.ts'

type ClusterEngine = Pick<Cluster, 'engine' | 'engineVersion'>

/** @throws ApiError for a log that the engine does not have */
export function parseLogTypes({ engine, engineVersion }: ClusterEngine, types: readonly string[] = []): string[] {
  const known = exportableLogs(engineNamed(engine))
  const wrong = types.filter((type) => !known.includes(type))
  if (wrong.length > 0)
    throw invalidCombination(
      `You cannot use the log types '${wrong.join(', ')}' with engine version ${engine} ${engineVersion}. It has ${known.join(', ')}.`,
    )
  return [...new Set(types)].sort()
}

/** @returns nothing when the request changes nothing */
export function changedLogExports(
  cluster: Cluster,
  configuration: CloudwatchLogsExportConfiguration | undefined,
): { readonly logExports?: readonly string[] } {
  if (configuration === undefined) return {}
  const enabled = parseLogTypes(cluster, configuration.EnableLogTypes)
  const disabled = parseLogTypes(cluster, configuration.DisableLogTypes)
  const both = enabled.filter((type) => disabled.includes(type))
  if (both.length > 0) throw invalidCombination(`Log types cannot be both enabled and disabled: ${both.join(', ')}.`)
  const before = cluster.settings.logExports.filter((type) => !disabled.includes(type))
  return { logExports: [...new Set([...before, ...enabled])].sort() }
}
