/** The IAM role with which a DB proxy reads secrets and logs in to its cluster. */
import type { ControlPlane } from '../../control/interface/control-plane.ts'
import type { ProxyRecord } from '../../records/proxies/proxy-records.ts'
import { localAccountIds } from '../../records/regions/paired-regions.ts'
import type { CallerIdentity } from '../../services/iam/identity-service.ts'
import { allowsService } from '../../services/iam/service-principals.ts'

const SERVICE = 'rds.amazonaws.com'

/** @param plane that of the proxy's account @returns the role as a caller, or why RDS cannot assume it */
export function assumeProxyRole(plane: ControlPlane, { roleArn, resourceId }: ProxyRecord): CallerIdentity | string {
  if (roleArn === null) return 'the proxy has no IAM role'
  const { region, account, database, security } = plane
  const caller = security.identities.simulated(roleArn)
  const trust = caller?.record?.role?.trust
  if (caller === undefined || trust === undefined) return `the IAM role ${roleArn} does not exist`
  const service = {
    names: [SERVICE],
    account,
    sourceArn: `arn:aws:rds:${region}:${account}:db-proxy:${resourceId}`,
  } as const
  const ids = localAccountIds(database.connection, account)
  return allowsService(trust, service, 'sts:AssumeRole', roleArn, ids, 'trust')
    ? caller
    : `the trust policy of ${roleArn} does not allow ${SERVICE} to assume it`
}
