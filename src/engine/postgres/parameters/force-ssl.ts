/** Aurora's parameter that refuses connections without TLS. PostgreSQL ignores it: it takes effect in `pg_hba.conf`. */
import type { Parameters } from './parameters.ts'

export const FORCE_SSL = 'rds.force_ssl'

export const forcesTls = (parameters: Parameters): boolean => parameters[FORCE_SSL] !== '0'
