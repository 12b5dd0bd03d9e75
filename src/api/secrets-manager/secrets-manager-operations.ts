/** The operations of Secrets Manager, with AWS's schemas. Loaded at the first request. */
import * as client from '@aws-sdk/client-secrets-manager'
import { KeyError } from '../../records/sealing/key-error.ts'
import { SecretError } from '../../services/secrets/secret-error.ts'
import { foreignRefusal, ownerOfArn } from '../calls/authorization.ts'
import type { Operations } from '../calls/service.ts'
import { ApiError } from '../errors/api-error.ts'
import { jsonResponder } from '../protocols/json-responder.ts'
import { exportedOperations } from '../query/exported-operations.ts'
import { operationShapes } from '../query/shapes.ts'
import * as policies from './operations/policies.ts'
import * as randomPassword from './operations/random-password.ts'
import * as rotation from './operations/rotation.ts'
import * as secrets from './operations/secrets.ts'
import * as tags from './operations/tags.ts'
import * as values from './operations/values.ts'
import type { SecretsCall, SecretsOperation } from './requests/secrets-call.ts'

const shapes = operationShapes(client)

/** Whether an error would reveal that another account has a secret, or that it has not. */
const isHidden = (error: unknown): boolean =>
  (error instanceof ApiError && error.status === 403) ||
  ((error instanceof SecretError || error instanceof ApiError) && error.code === 'ResourceNotFoundException')

type AnyOperation = SecretsOperation<Readonly<Record<string, unknown>>, object | undefined>

const MODULES = [policies, randomPassword, rotation, secrets, tags, values]
const OPERATIONS = new Map(exportedOperations<AnyOperation>(MODULES, shapes))

export const SECRETS_MANAGER: Operations = {
  shapes,
  async run(name, input, context) {
    const { plane, nowMs } = context
    const operation = OPERATIONS.get(name)
    if (operation === undefined)
      throw new ApiError('InvalidRequestException', 400, `${name} is not supported in this region.`)
    const id = typeof input.SecretId === 'string' ? input.SecretId : ''
    const owner = ownerOfArn(context, id)
    const { secrets, passwords } = owner.security
    const call: SecretsCall = { secrets, passwords, nowMs, operation: name, context }
    try {
      return await operation(input, call)
    } catch (error) {
      if (owner !== plane && isHidden(error)) throw foreignRefusal(context, `secretsmanager:${name}`, id)
      // Keys are only looked up here to check the caller's rights.
      if (error instanceof KeyError) throw new ApiError('InvalidRequestException', 400, error.message, { cause: error })
      if (!(error instanceof SecretError)) throw error
      throw new ApiError(error.code, 400, error.message, { cause: error })
    }
  },
}

export const responder = jsonResponder('secretsmanager', SECRETS_MANAGER)
