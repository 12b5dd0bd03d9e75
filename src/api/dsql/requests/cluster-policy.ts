/** The policy of a cluster in a request. */
import type { DsqlPolicy } from '../../../records/clusters/dsql-records.ts'
import { PolicyError } from '../../../services/iam/policy-document.ts'
import { PrincipalDirectory, UnknownPrincipal } from '../../../services/iam/principal-directory.ts'
import { refusalOf } from '../../calls/authorization.ts'
import { type DsqlCall, resourcePolicy } from './dsql-call.ts'
import { invalid } from './dsql-errors.ts'

/** AWS's limit. */
const POLICY_BYTES_MAX = 20_480

interface PolicyRequest {
  readonly bypassPolicyLockoutSafetyCheck?: boolean | undefined
}

/** @throws ApiError `ValidationException` */
export function parseClusterPolicy({ plane }: DsqlCall, document: string): DsqlPolicy {
  if (Buffer.byteLength(document) > POLICY_BYTES_MAX)
    throw invalid(`A policy can have at most ${POLICY_BYTES_MAX} bytes.`)
  try {
    return { document, ids: new PrincipalDirectory(plane.database).idsIn(document, 'resource') }
  } catch (error) {
    if (error instanceof UnknownPrincipal || error instanceof PolicyError) throw invalid(error.message)
    throw error
  }
}

/** Refuses a policy that its sender could not change again. @throws ApiError `ValidationException` */
export function checkLockout(call: DsqlCall, arn: string, policy: DsqlPolicy, request: PolicyRequest) {
  const access = { action: 'dsql:PutClusterPolicy', resource: arn, policy: resourcePolicy(policy) }
  if (request.bypassPolicyLockoutSafetyCheck !== true && refusalOf(call, access)?.isExplicit)
    throw invalid(
      'The policy would not allow you to change it again. Set bypassPolicyLockoutSafetyCheck to accept that.',
    )
}
