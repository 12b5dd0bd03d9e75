/** Policies of secrets. */

import type * as aws from '@aws-sdk/client-secrets-manager'
import { PolicyError } from '../../../services/iam/policy-document.ts'
import { PrincipalDirectory, UnknownPrincipal } from '../../../services/iam/principal-directory.ts'
import { putSecret } from '../../../services/secrets/secret-records.ts'
import { refuse } from '../../errors/api-error.ts'
import { anySecret, type SecretsCall, type SecretsOperation, secretNamed } from '../requests/secrets-call.ts'

/** AWS's limit. */
const POLICY_CHARS_MAX = 20_480

function parseResourcePolicy({ secrets }: SecretsCall, text = '') {
  if (text.length > POLICY_CHARS_MAX)
    refuse('InvalidParameterException', `A resource policy can have at most ${POLICY_CHARS_MAX} characters.`)
  try {
    return { policy: text, principalIds: new PrincipalDirectory(secrets.database).idsIn(text, 'resource') }
  } catch (error) {
    if (error instanceof UnknownPrincipal)
      refuse(
        'MalformedPolicyDocumentException',
        `This resource policy contains an unsupported principal. ${error.message}`,
      )
    if (error instanceof PolicyError) return refuse('MalformedPolicyDocumentException', error.message)
    throw error
  }
}

export const getResourcePolicy: SecretsOperation<aws.GetResourcePolicyRequest, aws.GetResourcePolicyResponse> = (
  { SecretId },
  call,
) => {
  const { arn, name, policy, principalIds } = anySecret(call, SecretId)
  const shown = policy && new PrincipalDirectory(call.secrets.database).showPolicy(policy, principalIds)
  return { ARN: arn, Name: name, ResourcePolicy: shown }
}

export const putResourcePolicy: SecretsOperation<aws.PutResourcePolicyRequest, aws.PutResourcePolicyResponse> = (
  input,
  call,
) => {
  const secret = secretNamed(call, input.SecretId)
  const policy = parseResourcePolicy(call, input.ResourcePolicy)
  putSecret(call.secrets.database, { ...secret, ...policy })
  return { ARN: secret.arn, Name: secret.name }
}

export const deleteResourcePolicy: SecretsOperation<
  aws.DeleteResourcePolicyRequest,
  aws.DeleteResourcePolicyResponse
> = ({ SecretId }, call) => {
  const { policy: _, principalIds: __, ...secret } = secretNamed(call, SecretId)
  putSecret(call.secrets.database, secret)
  return { ARN: secret.arn, Name: secret.name }
}
