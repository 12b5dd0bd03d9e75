/**
 * Instances of released versions cannot detach a copy, so they must run it without apply workers. They write each parameter in
 * lower case, and PostgreSQL uses the last line. The capitals let newer instances remove the guard and keep the user's value.
 */
import type { Parameters } from './parameters.ts'

export const COPY_GUARD = { MAX_LOGICAL_REPLICATION_WORKERS: '0' } as const

export const withoutCopyGuard = ({ MAX_LOGICAL_REPLICATION_WORKERS: _, ...parameters }: Parameters): Parameters =>
  parameters
