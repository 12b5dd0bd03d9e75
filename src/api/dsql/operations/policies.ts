/** Policies of clusters. They apply to this API, and to logins (`login-token.ts`). */
import type * as aws from '@aws-sdk/client-dsql'
import type { DsqlCluster } from '../../../records/clusters/cluster-records.ts'
import { type DsqlPolicy, dsqlArnOf } from '../../../records/clusters/dsql-records.ts'
import { PrincipalDirectory } from '../../../services/iam/principal-directory.ts'
import { checkLockout, parseClusterPolicy } from '../requests/cluster-policy.ts'
import { authorizedCluster, checkClientToken, type DsqlCall, type DsqlOperation } from '../requests/dsql-call.ts'
import { conflict, notFound } from '../requests/dsql-errors.ts'

const noPolicy = ({ name }: DsqlCluster) => notFound(name, `The cluster ${name} has no policy.`)

/** @param policy undefined: deletes it */
function changePolicy(
  call: DsqlCall,
  cluster: DsqlCluster,
  policy: DsqlPolicy | undefined,
  { expectedPolicyVersion: expected, clientToken: token }: aws.DeleteClusterPolicyInput,
): { readonly policyVersion: string } {
  checkClientToken(token)
  const { policy: before, policyToken, ...rest } = cluster.dsql
  const version = `${rest.policyVersion}`
  if (token !== undefined && token === policyToken) {
    if (before?.document === policy?.document) return { policyVersion: version }
    throw conflict(cluster.name, 'The client token was used for a request with other parameters.')
  }
  if (before === undefined && policy === undefined) throw noPolicy(cluster)
  if (expected !== undefined && expected !== version)
    throw conflict(cluster.name, `The policy has been changed: its version is ${version}.`)
  const policyVersion = rest.policyVersion + 1
  const dsql = { ...rest, policyVersion, ...(policy && { policy }), ...(token !== undefined && { policyToken: token }) }
  call.dsql.update(cluster.name, (now) => ({ ...now, dsql }))
  return { policyVersion: `${policyVersion}` }
}

export const getClusterPolicy: DsqlOperation<aws.GetClusterPolicyInput, aws.GetClusterPolicyOutput> = (
  { identifier },
  call,
) => {
  const cluster = authorizedCluster(call, identifier)
  const { policy, policyVersion } = cluster.dsql
  if (policy === undefined) throw noPolicy(cluster)
  const shown = new PrincipalDirectory(call.plane.database).showPolicy(policy.document, policy.ids)
  return { policy: shown, policyVersion: `${policyVersion}` }
}

export const putClusterPolicy: DsqlOperation<aws.PutClusterPolicyInput, aws.PutClusterPolicyOutput> = (input, call) => {
  const cluster = authorizedCluster(call, input.identifier)
  const policy = parseClusterPolicy(call, input.policy ?? '')
  checkLockout(call, dsqlArnOf(call.plane, cluster.name), policy, input)
  return changePolicy(call, cluster, policy, input)
}

export const deleteClusterPolicy: DsqlOperation<aws.DeleteClusterPolicyInput, aws.DeleteClusterPolicyOutput> = (
  input,
  call,
) => changePolicy(call, authorizedCluster(call, input.identifier), undefined, input)
