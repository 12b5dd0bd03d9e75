import { CodedError } from '../../system/coded-error.ts'

/** Why a request for a secret was refused: the names of Secrets Manager's errors. */
export type SecretErrorCode =
  | 'DecryptionFailure'
  | 'EncryptionFailure'
  | 'InvalidNextTokenException'
  | 'InvalidParameterException'
  | 'InvalidRequestException'
  | 'LimitExceededException'
  | 'MalformedPolicyDocumentException'
  | 'ResourceExistsException'
  | 'ResourceNotFoundException'

export class SecretError extends CodedError<SecretErrorCode> {
  override readonly name = 'SecretError'
}
