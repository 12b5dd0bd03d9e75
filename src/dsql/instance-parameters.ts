/** The settings of PostgreSQL on the instances of a DSQL cluster. */

export const instanceParameters = (_isBase: boolean): Readonly<Record<string, string>> => ({ wal_level: 'logical' })
