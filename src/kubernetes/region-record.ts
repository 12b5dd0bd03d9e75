/** The ConfigMap that says that a release has a region, so that a pod with an empty disk does not found another one. Pure. */

import type { ListedCluster } from '../control/listed-clusters.ts'
import { integer, list, parseJson } from '../system/text/json-fields.ts'
import { parseListedCluster } from './release-values.ts'

export interface RegionRecord {
  /** The number of hosts in the region. */
  readonly hosts: number
  /** The listed clusters, as they were last applied. A cluster that was deleted or renamed since is not created again. */
  readonly applied: readonly ListedCluster[]
  /** What the controller cannot do, for operators. */
  readonly problems: readonly string[]
}

/** @throws SystemError `InvalidField` */
export const parseRecord = (data: Readonly<Record<string, string>> = {}): RegionRecord => ({
  hosts: integer(Number(data.hosts), 'hosts', 1),
  applied: list(parseJson(data.applied ?? '[]', 'applied'), 'applied', parseListedCluster),
  problems: (data.problems ?? '').split('\n').filter(Boolean),
})

export const formatRecord = ({ hosts, applied, problems }: RegionRecord): Record<string, string> => ({
  hosts: `${hosts}`,
  applied: JSON.stringify(applied),
  problems: problems.map((line) => `${line}\n`).join(''),
})
