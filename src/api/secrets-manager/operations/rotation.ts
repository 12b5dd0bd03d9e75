/** Rotates the passwords of master users. Other secrets would need a Lambda function, which this region cannot run. */
import type { RotateSecretRequest, RotateSecretResponse } from '@aws-sdk/client-secrets-manager'
import { periodMs } from '../../../services/secrets/rotation-schedule.ts'
import { putSecret } from '../../../services/secrets/secret-records.ts'
import { refuse } from '../../errors/api-error.ts'
import { type SecretsOperation, secretNamed } from '../requests/secrets-call.ts'

export const rotateSecret: SecretsOperation<RotateSecretRequest, RotateSecretResponse> = async (input, call) => {
  const secret = secretNamed(call, input.SecretId)
  const { managed } = secret
  if (managed === undefined || input.RotationLambdaARN !== undefined)
    return refuse(
      'InvalidRequestException',
      'Only passwords of master users can be rotated in this region (ManageMasterUserPassword), not secrets with a Lambda function.',
    )
  const { AutomaticallyAfterDays: days, ScheduleExpression: expression, Duration: duration } = input.RotationRules ?? {}
  if (days !== undefined && expression !== undefined)
    refuse('InvalidParameterException', 'You can specify only one of AutomaticallyAfterDays and ScheduleExpression.')
  if (duration !== undefined) refuse('InvalidParameterException', 'Duration is not supported in this region.')
  const schedule = expression ?? (days === undefined ? managed.schedule : `rate(${days} days)`)
  const nextRotationMs = (managed.rotatedMs ?? call.nowMs) + periodMs(schedule)
  const changed =
    schedule === managed.schedule ? secret : { ...secret, managed: { ...managed, schedule, nextRotationMs } }
  putSecret(call.secrets.database, changed)
  const { arn: ARN, name: Name } = secret
  return input.RotateImmediately === false
    ? { ARN, Name }
    : { ARN, Name, VersionId: await call.passwords.rotate(changed) }
}
