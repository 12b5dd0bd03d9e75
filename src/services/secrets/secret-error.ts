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

export class SecretError extends Error {
  readonly code: SecretErrorCode
  constructor(code: SecretErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = 'SecretError'
    this.code = code
  }
}
