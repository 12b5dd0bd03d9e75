/** The request with which a secondary's region reports its instances, and gets the status of the global database. */
import type { GlobalClusterStatus, GlobalInstanceStatus, GlobalStatus } from '../../engine/interface/global-database.ts'
import type { RequestType } from '../../link/interface/region-links.ts'
import { integer, list, oneOf, record, text } from '../../system/text/json-fields.ts'

export interface StatusArgument {
  /** The ids of the two members. */
  readonly primary: string
  readonly secondary: string
  readonly instances: readonly GlobalInstanceStatus[]
}

/** The largest time that `Date` can represent. */
const TIME_MS_MAX = 8.64e15

const wholeOrNull = (value: unknown, path: string): number | null =>
  value === null ? null : integer(typeof value === 'number' ? Math.round(value) : value, path, 0)

function timeOrNull(value: unknown, path: string): string | null {
  return value === null ? null : new Date(integer(Date.parse(text(value, path)), path, 0, TIME_MS_MAX)).toISOString()
}

function instanceField(value: unknown, path: string): GlobalInstanceStatus {
  const { name, region, role, run, position, lagMs } = record(value, path)
  return {
    name: text(name, `${path}.name`),
    region: text(region, `${path}.region`),
    role: oneOf(role, `${path}.role`, ['writer', 'reader'] as const),
    run: integer(run, `${path}.run`, 0, 2 ** 31 - 1),
    position: position === null || position === '' ? null : text(position, `${path}.position`),
    lagMs: wholeOrNull(lagMs, `${path}.lagMs`),
  }
}

function clusterField(value: unknown, path: string): GlobalClusterStatus {
  const { region, isPrimary, lsn, lagMs, calculatedAt } = record(value, path)
  return {
    region: text(region, `${path}.region`),
    isPrimary: isPrimary === true,
    lsn: wholeOrNull(lsn, `${path}.lsn`),
    lagMs: wholeOrNull(lagMs, `${path}.lagMs`),
    calculatedAt: timeOrNull(calculatedAt, `${path}.calculatedAt`),
  }
}

export const STATUS_REQUEST: RequestType<StatusArgument, GlobalStatus> = {
  name: 'global.status',
  parseArgument(value) {
    const { primary, secondary, instances } = record(value, 'argument')
    return {
      primary: text(primary, 'argument.primary'),
      secondary: text(secondary, 'argument.secondary'),
      instances: list(instances, 'argument.instances', instanceField),
    }
  },
  parseResult(value) {
    const { clusters, instances } = record(value, 'result')
    return {
      clusters: list(clusters, 'result.clusters', clusterField),
      instances: list(instances, 'result.instances', instanceField),
    }
  },
}
