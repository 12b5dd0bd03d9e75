/** Key policies. A key has one, which is called `default`. */
import type {
  GetKeyPolicyRequest,
  GetKeyPolicyResponse,
  ListKeyPoliciesRequest,
  ListKeyPoliciesResponse,
  PutKeyPolicyRequest,
} from '@aws-sdk/client-kms'
import { PolicyError } from '../../../cluster/iam/policy-document.ts'
import { putKey } from '../../../cluster/keys/key-records.ts'
import { refusalOf } from '../../authorization.ts'
import { type KmsCall, type KmsOperation, keyNamed, ownKey, refuse } from '../kms-call.ts'

/** AWS's limit. */
const POLICY_BYTES_MAX = 32_768
const NAME = 'default'

/**
 * @param options unless they say otherwise, the caller must be able to change the policy again
 * @throws KeyError `MalformedPolicyDocumentException`, `LimitExceededException`
 */
export function parsePolicy(
  { context, keys }: KmsCall,
  document: string,
  options: { readonly BypassPolicyLockoutSafetyCheck?: boolean | undefined },
): string {
  if (Buffer.byteLength(document) > POLICY_BYTES_MAX)
    refuse('LimitExceededException', `A key policy can have at most ${POLICY_BYTES_MAX} bytes.`)
  const policy = { document, type: 'resource' } as const
  const access = { action: 'kms:PutKeyPolicy', resource: keys.arn('key/*'), policy, needsResourcePolicy: true }
  try {
    const isLockedOut = refusalOf(context, access) !== undefined
    if (isLockedOut && !options.BypassPolicyLockoutSafetyCheck)
      refuse(
        'MalformedPolicyDocumentException',
        'The new key policy will not allow you to update the key policy in the future.',
      )
    return document
  } catch (error) {
    if (error instanceof PolicyError) return refuse('MalformedPolicyDocumentException', error.message)
    throw error
  }
}

function checkName(name = NAME): void {
  if (name !== NAME) refuse('NotFoundException', `No such policy exists: ${name.slice(0, 128)}`)
}

export const getKeyPolicy: KmsOperation<GetKeyPolicyRequest, GetKeyPolicyResponse> = async (input, call) => {
  checkName(input.PolicyName)
  return { Policy: (await keyNamed(call, input.KeyId)).policy, PolicyName: NAME }
}

export const putKeyPolicy: KmsOperation<PutKeyPolicyRequest, undefined> = async (input, call) => {
  checkName(input.PolicyName)
  const key = await ownKey(call, input.KeyId)
  putKey(call.keys.database, { ...key, policy: parsePolicy(call, input.Policy ?? '', input) })
  return undefined
}

export const listKeyPolicies: KmsOperation<ListKeyPoliciesRequest, ListKeyPoliciesResponse> = async (input, call) => {
  await keyNamed(call, input.KeyId)
  return { PolicyNames: [NAME], Truncated: false }
}
