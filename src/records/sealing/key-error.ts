import { CodedError } from '../../system/coded-error.ts'

/** Why a request for a key was refused: the names of KMS's errors. */
export type KeyErrorCode =
  | 'AccessDeniedException'
  | 'AlreadyExistsException'
  | 'DisabledException'
  | 'DryRunOperationException'
  | 'IncorrectKeyException'
  | 'InvalidAliasNameException'
  | 'InvalidArnException'
  | 'InvalidCiphertextException'
  | 'InvalidGrantIdException'
  | 'InvalidGrantTokenException'
  | 'InvalidMarkerException'
  | 'KMSInvalidStateException'
  /** The root key is missing or wrong, or another service does not answer. The request may succeed later. */
  | 'KeyUnavailableException'
  | 'LimitExceededException'
  | 'MalformedPolicyDocumentException'
  | 'NotFoundException'
  | 'TagException'
  | 'UnsupportedOperationException'
  | 'ValidationException'

export class KeyError extends CodedError<KeyErrorCode> {
  override readonly name = 'KeyError'
}
