/** Clusters have only MySQL's own spatial reference systems, as the master user cannot create others. Pure. */

/** MySQL's own systems have the codes of the EPSG dataset, which end here. */
export const BUILT_IN_SRID_MAX = 32767

export const isSpatialType = (type: string): boolean => /^geom|point$|linestring$|polygon$/i.test(type)
