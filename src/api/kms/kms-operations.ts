/** The operations of KMS, with AWS's schemas. Loaded at the first request. */
import * as client from '@aws-sdk/client-kms'
import { KeyError } from '../../records/sealing/key-error.ts'
import { foreignRefusal } from '../calls/authorization.ts'
import type { Operations } from '../calls/service.ts'
import { ApiError } from '../errors/api-error.ts'
import { jsonResponder } from '../protocols/json-responder.ts'
import { exportedOperations } from '../query/exported-operations.ts'
import { operationShapes } from '../query/shapes.ts'
import * as aliases from './operations/aliases.ts'
import * as cryptography from './operations/cryptography.ts'
import * as grants from './operations/grants.ts'
import * as keys from './operations/keys.ts'
import * as policies from './operations/policies.ts'
import * as rotation from './operations/rotation.ts'
import * as tags from './operations/tags.ts'
import { keysWith } from './requests/key-access.ts'
import type { KmsCall, KmsOperation } from './requests/kms-call.ts'

const shapes = operationShapes(client)

/** Operations that can use a key of another account, as on AWS. `ReEncrypt` has two keys, which it looks up itself. */
const CROSS_ACCOUNT: ReadonlySet<string> = new Set([
  ...['CreateGrant', 'ListGrants', 'RetireGrant', 'RevokeGrant', 'DescribeKey', 'GetKeyRotationStatus'],
  ...['Decrypt', 'Encrypt', 'GenerateDataKey', 'GenerateDataKeyWithoutPlaintext', 'ReEncrypt'],
])

/** Whether an error would reveal that another account has a key, or that it has not. */
const isHidden = (error: unknown): boolean =>
  (error instanceof ApiError && error.status === 403) ||
  ((error instanceof KeyError || error instanceof ApiError) && error.code === 'NotFoundException')

type AnyOperation = KmsOperation<Readonly<Record<string, unknown>>, object | undefined>

const MODULES = [aliases, cryptography, grants, keys, policies, rotation, tags]
const OPERATIONS = new Map(exportedOperations<AnyOperation>(MODULES, shapes))

export const KMS: Operations = {
  shapes,
  async run(name, input, context) {
    const { plane, nowMs } = context
    const operation = OPERATIONS.get(name)
    if (operation === undefined)
      throw new ApiError('UnsupportedOperationException', 400, `${name} is not supported in this region.`)
    const { keys: own } = plane.security
    const named = [input.KeyId, input.SourceKeyId, input.DestinationKeyId].flatMap((each) => (each ? [`${each}`] : []))
    const foreign = CROSS_ACCOUNT.has(name) ? named.find((each) => keysWith(context, each) !== own) : undefined
    const keys = foreign === undefined ? own : keysWith(context, input.KeyId === foreign ? foreign : '')
    const call: KmsCall = { keys, nowMs, operation: name, context }
    try {
      return await operation(input, call)
    } catch (error) {
      if (foreign !== undefined && isHidden(error)) throw foreignRefusal(context, `kms:${name}`, foreign)
      if (!(error instanceof KeyError)) throw error
      throw new ApiError(error.code, error.code === 'KeyUnavailableException' ? 500 : 400, error.message, {
        cause: error,
      })
    }
  },
}

export const responder = jsonResponder('TrentService', KMS)
