/** The type of KMS's operations, and functions that many of them use. */
import { KeyError, type KeyErrorCode } from '../../../records/sealing/key-error.ts'
import type { KeyRecord } from '../../../services/keys/key-records.ts'
import type { KeyService } from '../../../services/keys/key-service.ts'
import { authorize } from '../../calls/authorization.ts'
import { pageByKey } from '../../calls/pages.ts'
import type { RequestContext } from '../../calls/service.ts'
import { authorizeKey, type KeyUse } from './key-access.ts'

export interface KmsCall {
  readonly keys: KeyService
  readonly nowMs: number
  /** `Decrypt` */
  readonly operation: string
  readonly context: RequestContext
}

export type KmsOperation<Input, Output> = (input: Input, call: KmsCall) => Output | Promise<Output>

export const refuse = (code: KeyErrorCode, message: string): never => {
  throw new KeyError(code, message)
}

export const date = (ms: number): Date => new Date(ms)

/** For requests that concern no key. */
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

interface PageRequest {
  readonly Marker?: string | undefined
  readonly Limit?: number | undefined
}

const PAGE_MAX = 1000

/** Part of a sorted list. */
export function page<T>(
  items: readonly T[],
  { Marker: marker, Limit: limit = 100 }: PageRequest,
  id: (item: T) => string,
): { readonly items: readonly T[]; readonly Truncated: boolean; readonly NextMarker?: string } {
  if (!Number.isInteger(limit) || limit < 1 || limit > PAGE_MAX)
    refuse('ValidationException', `Limit must be between 1 and ${PAGE_MAX}.`)
  const found = pageByKey(items, { marker, size: limit }, id)
  if (found === undefined) return refuse('InvalidMarkerException', 'Invalid marker.')
  const { items: shown, next } = found
  return next === undefined ? { items: shown, Truncated: false } : { items: shown, Truncated: true, NextMarker: next }
}
