/** The type of Aurora DSQL's operations, and how they find their cluster. */
import type { DsqlCommands } from '../../../control/dsql/dsql-commands.ts'
import type { DsqlCluster } from '../../../records/clusters/cluster-records.ts'
import { type DsqlPolicy, dsqlArnOf } from '../../../records/clusters/dsql-records.ts'
import { type Access, authorize, type ConditionKeys } from '../../calls/authorization.ts'
import type { RequestContext } from '../../calls/service.ts'
import { invalid, notFound } from './dsql-errors.ts'

export interface DsqlCall extends RequestContext {
  /** `GetCluster` */
  readonly operation: string
  readonly dsql: DsqlCommands
}

export type DsqlOperation<Input, Output> = (input: Input, call: DsqlCall) => Output | Promise<Output>

export const resourcePolicy = (policy: DsqlPolicy | undefined): Access['policy'] =>
  policy && { ...policy, type: 'resource' }

/** The operations that no policy takes from the root user of the cluster's account, as on AWS. */
const POLICY_OPERATIONS = /^(?:Get|Put|Delete)ClusterPolicy$/

/** @returns the cluster that a request names @throws ApiError `AccessDenied`, `ResourceNotFoundException` */
export function authorizedCluster(call: DsqlCall, identifier = '', keys: ConditionKeys = {}): DsqlCluster {
  const { dsql, plane, operation, caller } = call
  if (!/^[a-z0-9]{26}$/.test(identifier)) throw invalid('The identifier must have 26 lower-case letters and digits.')
  const cluster = dsql.find(identifier)
  const isExempt = caller.identity.of === 'root' && POLICY_OPERATIONS.test(operation)
  const policy = isExempt ? undefined : resourcePolicy(cluster?.dsql.policy)
  authorize(call, { action: `dsql:${operation}`, resource: dsqlArnOf(plane, identifier), keys, policy })
  if (cluster === undefined) throw notFound(identifier)
  return cluster
}

/** @throws ApiError `ValidationException` */
export function checkClientToken(token: string | undefined): void {
  if (token !== undefined && !/^[!-~]{1,128}$/.test(token))
    throw invalid('clientToken must have 1 to 128 printable ASCII characters, without spaces.')
}
