/**
 * Which upgrades a cluster permits without a request. None is ever due: no release is marked for automatic upgrades, and no
 * version has an end of support.
 */

export const LIFECYCLE_SUPPORT = [
  'open-source-rds-extended-support',
  'open-source-rds-extended-support-disabled',
] as const

export interface VersionPolicy {
  readonly autoMinorVersionUpgrade?: boolean
  /** With extended support, a major version stays after its end of support. */
  readonly lifecycleSupport?: (typeof LIFECYCLE_SUPPORT)[number]
}
