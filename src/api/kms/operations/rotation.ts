/** New material for keys. Earlier material still decrypts. */
import type * as aws from '@aws-sdk/client-kms'
import { materialsOf, putKey } from '../../../services/keys/key-records.ts'
import { ROTATION_DAYS } from '../../../services/keys/key-service.ts'
import { refuse } from '../../errors/api-error.ts'
import { changeableKey, type KmsOperation, keyNamed, page } from '../requests/kms-call.ts'

const DAY_MS = 86_400_000
const PERIOD_DAYS = { min: 90, max: 2560 }

export const enableKeyRotation: KmsOperation<aws.EnableKeyRotationRequest, undefined> = async (input, call) => {
  const { RotationPeriodInDays: given } = input
  if (given !== undefined && (!Number.isInteger(given) || given < PERIOD_DAYS.min || given > PERIOD_DAYS.max))
    refuse('ValidationException', `RotationPeriodInDays must be between ${PERIOD_DAYS.min} and ${PERIOD_DAYS.max}.`)
  const key = call.keys.requireUsable(await changeableKey(call, input.KeyId))
  const periodDays = given ?? key.rotation?.periodDays ?? ROTATION_DAYS
  // Enabling it again without another period changes nothing.
  if (key.rotation?.periodDays === periodDays) return undefined
  putKey(call.keys.database, { ...key, rotation: { periodDays, nextMs: call.nowMs + periodDays * DAY_MS } })
  return undefined
}

export const disableKeyRotation: KmsOperation<aws.DisableKeyRotationRequest, undefined> = async (input, call) => {
  putKey(call.keys.database, { ...call.keys.requireUsable(await changeableKey(call, input.KeyId)), rotation: null })
}

export const getKeyRotationStatus: KmsOperation<
  aws.GetKeyRotationStatusRequest,
  aws.GetKeyRotationStatusResponse
> = async (input, call) => {
  const key = await keyNamed(call, input.KeyId)
  const { rotation } = key
  return {
    KeyId: call.keys.keyArn(key),
    KeyRotationEnabled: rotation !== null && key.state.is !== 'PendingDeletion',
    ...(rotation && { RotationPeriodInDays: rotation.periodDays, NextRotationDate: new Date(rotation.nextMs) }),
  }
}

export const rotateKeyOnDemand: KmsOperation<aws.RotateKeyOnDemandRequest, aws.RotateKeyOnDemandResponse> = async (
  input,
  call,
) => {
  const key = await changeableKey(call, input.KeyId)
  await call.keys.rotate(key.id, 'ON_DEMAND')
  return { KeyId: call.keys.keyArn(key) }
}

export const listKeyRotations: KmsOperation<aws.ListKeyRotationsRequest, aws.ListKeyRotationsResponse> = async (
  input,
  call,
) => {
  const key = await keyNamed(call, input.KeyId)
  const rotations = materialsOf(call.keys.database, key.id).filter(({ reason }) => reason !== 'created')
  const { items, ...rest } = page(rotations, input, ({ generation }) => `${generation}`.padStart(10, '0'))
  return {
    ...rest,
    Rotations: items.map(({ createdMs, reason }) => ({
      KeyId: call.keys.keyArn(key),
      RotationDate: new Date(createdMs),
      RotationType: reason === 'AUTOMATIC' ? 'AUTOMATIC' : 'ON_DEMAND',
    })),
  }
}
