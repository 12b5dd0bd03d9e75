/** `EngineLifecycleSupport` and `AutoMinorVersionUpgrade`, which clusters and instances have. */
import { LIFECYCLE_SUPPORT, type VersionPolicy } from '../../../records/settings/version-policy.ts'
import { invalidValue } from '../../errors/api-error.ts'

interface VersionPolicyInput {
  readonly AutoMinorVersionUpgrade?: boolean | undefined
  readonly EngineLifecycleSupport?: string | undefined
}

/** @returns only the settings that the request contains */
export function versionPolicyFrom(input: VersionPolicyInput): VersionPolicy {
  const { AutoMinorVersionUpgrade: autoMinorVersionUpgrade, EngineLifecycleSupport: given } = input
  const lifecycleSupport = LIFECYCLE_SUPPORT.find((each) => each === given?.toLowerCase())
  if (given !== undefined && lifecycleSupport === undefined)
    throw invalidValue(`Invalid EngineLifecycleSupport: ${given}. Valid are ${LIFECYCLE_SUPPORT.join(', ')}.`)
  return {
    ...(autoMinorVersionUpgrade !== undefined && { autoMinorVersionUpgrade }),
    ...(lifecycleSupport !== undefined && { lifecycleSupport }),
  }
}

/** Records without these settings keep the values that clients have seen, so that Terraform finds no difference. */
export const showVersionPolicy = ({
  autoMinorVersionUpgrade = true,
  lifecycleSupport = 'open-source-rds-extended-support-disabled',
}: VersionPolicy) => ({ AutoMinorVersionUpgrade: autoMinorVersionUpgrade, EngineLifecycleSupport: lifecycleSupport })
