/** Clusters have only MySQL's own spatial reference systems, as the master user cannot create others. */
import { identifier } from '../../sql/quoting.ts'
import type { Session } from '../connection/session.ts'
import { type FindingList, note } from './findings.ts'
import { quotedName, shownName, type Table } from './tables.ts'

/** MySQL's own systems have the codes of the EPSG dataset, which end here. */
export const BUILT_IN_SRID_MAX = 32767

export const isSpatialType = (type: string): boolean => /^geom|point$|linestring$|polygon$/i.test(type)

export const SPATIAL_SYSTEMS = note(
  'spatial functions will fail, as clusters lack the spatial reference systems of',
  'transform the geometries',
)

/** Names the copied geometries that the target cannot interpret. MySQL 5.7 accepts any SRID, and users can add EPSG's codes. */
export async function noteMissingSystems(
  target: Session,
  tables: readonly Table[],
  findings: FindingList,
): Promise<void> {
  for (const table of tables)
    for (const { name } of table.columns.filter(({ type }) => isSpatialType(type))) {
      const missing = await target.value(`SELECT MIN(id)
        FROM (SELECT DISTINCT ST_SRID(${identifier(name)}) AS id FROM ${quotedName(table)}) AS used
        WHERE id NOT IN (SELECT srs_id FROM information_schema.st_spatial_reference_systems)`)
      if (missing) findings.add(SPATIAL_SYSTEMS, `${shownName(table)}.${name} (SRID ${missing})`)
    }
}
