/** Key policies. A key has one, which is called `default`. */

import type * as aws from '@aws-sdk/client-kms'
import { PolicyError } from '../../../services/iam/policy-document.ts'
import { PrincipalDirectory, UnknownPrincipal } from '../../../services/iam/principal-directory.ts'
import { type KeyRecord, putKey } from '../../../services/keys/key-records.ts'
import { refusalOf } from '../../calls/authorization.ts'
import { refuse } from '../../errors/api-error.ts'
import { type KmsCall, type KmsOperation, keyNamed, ownKey } from '../requests/kms-call.ts'

/** AWS's limit. */
const POLICY_BYTES_MAX = 32_768
const NAME = 'default'

/**
 * @param options unless they say otherwise, the caller must be able to change the policy again
 * @throws ApiError `MalformedPolicyDocumentException`, `LimitExceededException`
 */
export function parsePolicy(
  { context, keys }: KmsCall,
  document: string,
  options: { readonly BypassPolicyLockoutSafetyCheck?: boolean | undefined },
): Pick<KeyRecord, 'policy' | 'principalIds'> {
  if (Buffer.byteLength(document) > POLICY_BYTES_MAX)
    refuse('LimitExceededException', `A key policy can have at most ${POLICY_BYTES_MAX} bytes.`)
  try {
    const principalIds = new PrincipalDirectory(keys.database).idsIn(document, 'resource')
    const policy = { document, type: 'resource', ids: principalIds } as const
    const access = { action: 'kms:PutKeyPolicy', resource: keys.arn('key/*'), policy, needsResourcePolicy: true }
    const isLockedOut = refusalOf(context, access) !== undefined
    if (isLockedOut && !options.BypassPolicyLockoutSafetyCheck)
      refuse(
        'MalformedPolicyDocumentException',
        'The new key policy will not allow you to update the key policy in the future.',
      )
    return { policy: document, principalIds }
  } catch (error) {
    if (error instanceof UnknownPrincipal)
      refuse(
        'MalformedPolicyDocumentException',
        `Policy contains a statement with one or more invalid principals. ${error.message}`,
      )
    if (error instanceof PolicyError) return refuse('MalformedPolicyDocumentException', error.message)
    throw error
  }
}

function checkName(name = NAME): void {
  if (name !== NAME) refuse('NotFoundException', `No such policy exists: ${name.slice(0, 128)}`)
}

export const getKeyPolicy: KmsOperation<aws.GetKeyPolicyRequest, aws.GetKeyPolicyResponse> = async (input, call) => {
  checkName(input.PolicyName)
  const { policy, principalIds } = await keyNamed(call, input.KeyId)
  return { Policy: new PrincipalDirectory(call.keys.database).showPolicy(policy, principalIds), PolicyName: NAME }
}

export const putKeyPolicy: KmsOperation<aws.PutKeyPolicyRequest, undefined> = async (input, call) => {
  checkName(input.PolicyName)
  const key = await ownKey(call, input.KeyId)
  putKey(call.keys.database, { ...key, ...parsePolicy(call, input.Policy ?? '', input) })
}

export const listKeyPolicies: KmsOperation<aws.ListKeyPoliciesRequest, aws.ListKeyPoliciesResponse> = async (
  input,
  call,
) => {
  await keyNamed(call, input.KeyId)
  return { PolicyNames: [NAME], Truncated: false }
}
