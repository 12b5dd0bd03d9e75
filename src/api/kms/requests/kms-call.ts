/** The type of KMS's operations, and functions that many of them use. */

import type { KeyRecord } from '../../../services/keys/key-records.ts'
import type { KeyService } from '../../../services/keys/key-service.ts'
import { authorize } from '../../calls/authorization.ts'
import { pager } from '../../calls/pages.ts'
import type { RequestContext } from '../../calls/service.ts'
import { refuse } from '../../errors/api-error.ts'
import { authorizeKey, type KeyUse } from './key-access.ts'

export interface KmsCall {
  readonly keys: KeyService
  readonly nowMs: number
  /** `Decrypt` */
  readonly operation: string
  readonly context: RequestContext
}

export type KmsOperation<Input, Output> = (input: Input, call: KmsCall) => Output | Promise<Output>

/** Authorizes a request that concerns no key. */
export const authorizeAll = ({ context, operation }: KmsCall): void =>
  authorize(context, { action: `kms:${operation}`, resource: '*' })

type Use = Omit<KeyUse, 'key' | 'action'> & { readonly action?: string }

/** @returns the key that a request names, if the caller may use it */
export async function keyNamed(call: KmsCall, reference: string | undefined, use: Use = {}): Promise<KeyRecord> {
  const { keys, context, operation } = call
  const key = await keys.find(reference ?? '')
  const alias = reference?.startsWith('alias/') ? { 'kms:RequestAlias': reference } : {}
  authorizeKey(context, keys, { action: operation, key, ...use, keys: { ...alias, ...use.keys } })
  return key
}

/** Users can read, but not change, the keys that services have created. */
export async function ownKey(call: KmsCall, reference: string | undefined, use: Use = {}): Promise<KeyRecord> {
  const key = await keyNamed(call, reference, use)
  if (key.manager === 'AWS')
    refuse('AccessDeniedException', `${call.keys.keyArn(key)} is managed by AWS services and cannot be changed.`)
  return key
}

/** Keys that wait for their deletion cannot be changed. */
export async function changeableKey(call: KmsCall, reference: string | undefined, use: Use = {}): Promise<KeyRecord> {
  const key = await ownKey(call, reference, use)
  if (key.state.is === 'PendingDeletion')
    refuse('KMSInvalidStateException', `${call.keys.keyArn(key)} is pending deletion.`)
  return key
}

export const page = pager({
  size: { member: 'Limit', default: 100, max: 1000 },
  token: 'Marker',
  next: 'NextMarker',
  truncated: 'Truncated',
  errors: { size: 'ValidationException', token: 'InvalidMarkerException' },
})
