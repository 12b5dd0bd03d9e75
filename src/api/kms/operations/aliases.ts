/** Other names of keys. */
import type * as aws from '@aws-sdk/client-kms'
import {
  type AliasRecord,
  alias,
  aliases,
  deleteAlias as deleteAliasRecord,
  putAlias,
} from '../../../services/keys/key-records.ts'
import { authorize } from '../../calls/authorization.ts'
import { refuse } from '../../errors/api-error.ts'
import {
  authorizeAll,
  changeableKey,
  type KmsCall,
  type KmsOperation,
  keyNamed,
  ownKey,
  page,
} from '../requests/kms-call.ts'

/** AWS's limit for one key. */
const ALIASES_MAX = 50
const NAME_CHARS_MAX = 256

function parseName(name = ''): string {
  if (!/^alias\/[\w/-]+$/.test(name) || name.length > NAME_CHARS_MAX)
    refuse('InvalidAliasNameException', 'Alias must start with alias/ and contain only letters, digits, /, _ and -.')
  if (name.startsWith('alias/aws/'))
    refuse('InvalidAliasNameException', 'Alias must not start with alias/aws/, which is reserved.')
  return name
}

/** Changes of aliases need the right for both the alias and its key. */
function authorizeAlias({ context, operation, keys }: KmsCall, name: string): void {
  authorize(context, { action: `kms:${operation}`, resource: keys.arn(name) })
}

function existing({ keys }: KmsCall, name: string): AliasRecord {
  return alias(keys.database, name) ?? refuse('NotFoundException', `Alias ${keys.arn(name)} is not found.`)
}

export const createAlias: KmsOperation<aws.CreateAliasRequest, undefined> = async (input, call) => {
  const name = parseName(input.AliasName)
  authorizeAlias(call, name)
  const key = await changeableKey(call, input.TargetKeyId)
  const { keys, nowMs } = call
  if (alias(keys.database, name) !== undefined)
    refuse('AlreadyExistsException', `An alias with the name ${keys.arn(name)} already exists`)
  if (aliases(keys.database).filter((each) => each.key === key.id).length >= ALIASES_MAX)
    refuse('LimitExceededException', `A key can have at most ${ALIASES_MAX} aliases.`)
  putAlias(keys.database, { name, key: key.id, createdMs: nowMs, updatedMs: nowMs })
}

export const updateAlias: KmsOperation<aws.UpdateAliasRequest, undefined> = async (input, call) => {
  const name = parseName(input.AliasName)
  authorizeAlias(call, name)
  const key = await changeableKey(call, input.TargetKeyId)
  putAlias(call.keys.database, { ...existing(call, name), key: key.id, updatedMs: call.nowMs })
}

export const deleteAlias: KmsOperation<aws.DeleteAliasRequest, undefined> = async (input, call) => {
  const { name, key } = existing(call, parseName(input.AliasName))
  authorizeAlias(call, name)
  await ownKey(call, key)
  deleteAliasRecord(call.keys.database, name)
}

export const listAliases: KmsOperation<aws.ListAliasesRequest, aws.ListAliasesResponse> = async (input, call) => {
  authorizeAll(call)
  const { keys } = call
  const only = input.KeyId === undefined ? undefined : await keyNamed(call, input.KeyId)
  const wanted = aliases(keys.database).filter(({ key }) => only === undefined || key === only.id)
  const { items, ...rest } = page(wanted, input, ({ name }) => name)
  return {
    ...rest,
    Aliases: items.map(({ name, key, createdMs, updatedMs }) => ({
      AliasName: name,
      AliasArn: keys.arn(name),
      TargetKeyId: key,
      CreationDate: new Date(createdMs),
      LastUpdatedDate: new Date(updatedMs),
    })),
  }
}
