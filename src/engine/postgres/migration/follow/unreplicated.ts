/** The data that logical replication omits. A target gets it at the cutover, so a clone or a kept target has an earlier state. */
export const UNREPLICATED =
  'large objects, unlogged tables, materialized views, passwords, and sequences that no column uses'
