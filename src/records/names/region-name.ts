/** The region's name in AWS's terms. It is chosen once for each home; accounts differ, so several regions can have the same. */
import { UserError } from '../../system/user-error.ts'

export const DEFAULT_REGION = 'local-1'

/** AWS CLI 1 sends RDS requests for this region to AWS, whatever `AWS_ENDPOINT_URL` says. */
export const RISKY_REGION = 'us-east-1'
export const RISKY_REGION_WARNING = `version 1 of the AWS CLI ignores AWS_ENDPOINT_URL for RDS in ${RISKY_REGION}, and would change databases at AWS: use version 2, or --endpoint-url`

/** @returns undefined when `BOREALIS_REGION` is not set @throws UserError */
export function configuredRegion(env: Readonly<Record<string, string | undefined>> = process.env): string | undefined {
  const region = env.BOREALIS_REGION?.trim().toLowerCase() ?? ''
  if (region === '') return undefined
  if (!/^[a-z]{2,12}(?:-[a-z]{1,12}){0,3}-\d{1,2}$/.test(region))
    throw new UserError(`BOREALIS_REGION=${region}: it must be a name such as eu-west-1`)
  return region
}
