/** The KMS keys of log groups in requests. */

import { KeyError } from '../../../records/sealing/key-error.ts'
import { storedDataKey } from '../../../services/keys/data-key.ts'
import { type LogKey, logKeyContext } from '../../../services/logs/log-group-keys.ts'
import type { LogEvent } from '../../../services/logs/log-reading.ts'
import { accessDenied } from '../../calls/authorization.ts'
import { ApiError } from '../../errors/api-error.ts'
import { admitsService, authorizeServiceKey, keysWith } from '../../kms/requests/key-access.ts'
import { groupArn, type LogsCall } from './logs-call.ts'

function keyRefusal(error: unknown, code: string, problem: string): unknown {
  if (!(error instanceof KeyError)) return error
  const message = `${problem} ${error.message}`
  return error.code === 'KeyUnavailableException'
    ? new ApiError('ServiceUnavailableException', 503, message, { cause: error })
    : new ApiError(code, 400, message, { cause: error })
}

/** Needs only `kms:DescribeKey` if the key's policy admits the service, as on AWS. Otherwise the caller's own rights count. */
async function authorizeEncryption({ context }: LogsCall, reference: string, arn: string): Promise<void> {
  const { security, region } = context.plane
  const use = { service: 'logs', reference, action: 'GenerateDataKey', encryptionContext: logKeyContext(arn) } as const
  // A policy that admits the service does not authorise another account.
  if (keysWith(context, reference) !== security.keys) return authorizeServiceKey(context, use)
  await authorizeServiceKey(context, { service: 'logs', reference, action: 'DescribeKey' })
  try {
    await authorizeServiceKey(context, use)
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    if (!(await admitsService(context, use, arn)))
      throw accessDenied(`${error.message}, and the key policy does not allow it to logs.${region}.amazonaws.com`)
  }
}

/** Creates a data key for a group. @param reference an id, an alias or an ARN @throws ApiError */
export async function newGroupKey(call: LogsCall, group: string, reference: string): Promise<LogKey> {
  const { dataKeys } = call.context.plane.security
  const arn = groupArn(call, group)
  try {
    await authorizeEncryption(call, reference, arn)
    return { ...storedDataKey(await dataKeys.generate(reference, 'rds', logKeyContext(arn))), arn }
  } catch (error) {
    throw keyRefusal(error, 'InvalidParameterException', 'The KMS key cannot be used.')
  }
}

/** @throws ApiError `AccessDeniedException` if the key of an event is disabled or deleted, or the caller may not use it */
export async function decrypted(
  { logs, context }: LogsCall,
  events: readonly LogEvent[],
): Promise<readonly LogEvent[]> {
  try {
    return await logs.decrypt(events, ({ kmsKey: reference, arn }) =>
      authorizeServiceKey(context, {
        service: 'logs',
        reference,
        action: 'Decrypt',
        encryptionContext: logKeyContext(arn),
      }),
    )
  } catch (error) {
    throw keyRefusal(error, 'AccessDeniedException', 'The KMS key of log events in this time range cannot be used.')
  }
}
