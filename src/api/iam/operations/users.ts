import type * as aws from '@aws-sdk/client-iam'
import { newIamId } from '../../../records/accounts/account.ts'
import { moveTags, replaceTags } from '../../../records/resources/tags.ts'
import {
  deleteIdentity,
  deleteUserKey,
  type IdentityRecord,
  identities,
  keysOfUser,
  putIdentity,
  putUserKey,
} from '../../../services/iam/identity-records.ts'
import {
  alreadyExists,
  deleteConflict,
  type IamCall,
  type IamOperation,
  identityNamed,
  invalidInput,
  limitExceeded,
  page,
  parseName,
  parsePath,
  parseTags,
  showTags,
} from '../requests/iam-call.ts'
import { attachedBoundary, requireNoPolicies, showBoundary } from './attachments.ts'

export const USERS_MAX = 5000
const NAME_CHARS_MAX = 64

export function showUser(call: IamCall, user: IdentityRecord, hasDetails = true): aws.User {
  const Arn = call.identities.arn('user', user)
  return {
    Path: user.path,
    UserName: user.name,
    UserId: user.id,
    Arn,
    CreateDate: new Date(user.createdMs),
    ...(hasDetails && { PermissionsBoundary: showBoundary(user), Tags: showTags(call, Arn) }),
  }
}

export const createUser: IamOperation<aws.CreateUserRequest, aws.CreateUserResponse> = (input, call) => {
  const name = parseName('UserName', input.UserName, NAME_CHARS_MAX)
  const path = parsePath(input.Path)
  const tags = parseTags(input.Tags)
  if (call.identities.find('user', name) !== undefined) throw alreadyExists(`User with name ${name} already exists.`)
  if (identities(call.database, 'user').length >= USERS_MAX)
    throw limitExceeded(`Cannot exceed quota for UsersPerAccount: ${USERS_MAX}`)
  const user = putIdentity(call.database, {
    ...{ kind: 'user', name, path, id: newIamId('AIDA'), createdMs: call.nowMs },
    ...{ inline: {}, attached: [], groups: [] },
    ...attachedBoundary(call, input.PermissionsBoundary),
  })
  replaceTags(call.database, call.identities.arn('user', user), tags)
  return { User: showUser(call, user) }
}

export const getUser: IamOperation<aws.GetUserRequest, aws.GetUserResponse> = (input, call) => {
  const { record, principal, userId } = call.caller
  if (input.UserName !== undefined || record?.kind === 'user')
    return { User: showUser(call, identityNamed(call, 'user', input.UserName ?? record?.name)) }
  if (record !== undefined) throw invalidInput('Must specify userName when calling with non-User credentials')
  // The root user.
  return { User: { Path: '/', UserName: userId, UserId: userId, Arn: principal.arn, CreateDate: new Date(0) } }
}

export const listUsers: IamOperation<aws.ListUsersRequest, aws.ListUsersResponse> = (input, call) => {
  const found = identities(call.database, 'user').filter(({ path }) => path.startsWith(input.PathPrefix ?? '/'))
  const { items, ...rest } = page(found, input)
  return { ...rest, Users: items.map((each) => showUser(call, each, false)) }
}

export const updateUser: IamOperation<aws.UpdateUserRequest, undefined> = (input, call) => {
  const user = identityNamed(call, 'user', input.UserName)
  const name = parseName('NewUserName', input.NewUserName ?? user.name, NAME_CHARS_MAX)
  const existing = call.identities.find('user', name)
  if (existing !== undefined && existing.id !== user.id) throw alreadyExists(`User with name ${name} already exists.`)
  const changed = { ...user, name, path: parsePath(input.NewPath ?? user.path) }
  deleteIdentity(call.database, user)
  putIdentity(call.database, changed)
  for (const key of keysOfUser(call.database, user.name)) putUserKey(call.database, { ...key, user: name })
  const [before, after] = [user, changed].map((each) => call.identities.arn('user', each))
  if (before !== after) moveTags(call.database, before ?? '', after ?? '')
}

export const deleteUser: IamOperation<aws.DeleteUserRequest, undefined> = (input, call) => {
  const user = identityNamed(call, 'user', input.UserName)
  requireNoPolicies(user)
  const keys = keysOfUser(call.database, user.name)
  if (keys.length > 0) throw deleteConflict('Cannot delete entity, must delete access keys first.')
  if (user.groups?.length) throw deleteConflict('Cannot delete entity, must remove users from group first.')
  for (const { id } of keys) deleteUserKey(call.database, id)
  deleteIdentity(call.database, user)
  replaceTags(call.database, call.identities.arn('user', user), [])
}
