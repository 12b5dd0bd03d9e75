/** The chart's values that the controller follows. They are in a ConfigMap, so that a change restarts no pod. Pure. */
import type { ListedCluster } from '../records/clusters/listed-cluster-records.ts'
import { CLUSTER_READERS_MAX } from '../records/quotas.ts'
import { integer, list, parseJson, record, text } from '../system/text/json-fields.ts'
import { HOSTS_MAX } from './release.ts'

export interface ReleaseValues {
  readonly hosts: number
  readonly clusters: readonly ListedCluster[]
  readonly rootKeySecret: string
  readonly isRescue: boolean
}

const OPTIONAL = ['version', 'database', 'class'] as const

/** @throws SystemError `InvalidField` */
function parseListedCluster(value: unknown, path: string): ListedCluster {
  const raw = record(value, path)
  const given = OPTIONAL.flatMap((key) => (raw[key] === undefined ? [] : [[key, text(raw[key], `${path}.${key}`)]]))
  return {
    name: text(raw.name, `${path}.name`),
    engine: text(raw.engine, `${path}.engine`),
    ...(raw.readers !== undefined && { readers: integer(raw.readers, `${path}.readers`, 0, CLUSTER_READERS_MAX) }),
    ...Object.fromEntries(given),
  }
}

/** @param data of the ConfigMap @throws SystemError `InvalidField` */
export const parseValues = (data: Readonly<Record<string, string>> = {}): ReleaseValues => ({
  hosts: integer(Number(data.hosts), 'hosts', 1, HOSTS_MAX),
  clusters: list(parseJson(data.clusters ?? '[]', 'clusters'), 'clusters', parseListedCluster),
  rootKeySecret: text(data.rootKeySecret, 'rootKeySecret'),
  isRescue: data.rescue === 'true',
})
