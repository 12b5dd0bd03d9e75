/** The table of `borealis status` with the writers of multi-master clusters. */
import type { ClusterStatus } from '../../region/status/region-status.ts'
import { formatTable } from '../output/table.ts'

/** @returns nothing without such clusters */
export function memberTexts(clusters: readonly ClusterStatus[]): string[] {
  const rows = clusters.flatMap(({ name, members = [] }) =>
    members.map(({ instance, state, volume, isBackupSource, hasClusterEndpoint }) => {
      const uses = [...(hasClusterEndpoint ? ['cluster endpoint'] : []), ...(isBackupSource ? ['backups'] : [])]
      return [name, instance, state, volume, uses.join(', ') || null]
    }),
  )
  return rows.length === 0 ? [] : [formatTable([['MULTI-MASTER', 'MEMBER', 'STATE', 'VOLUME', 'USED FOR'], ...rows])]
}
