import type * as aws from '@aws-sdk/client-iam'
import { newIamId } from '../../../records/accounts/account.ts'
import { deleteIdentity, type IdentityRecord, identities, putIdentity } from '../../../services/iam/identity-records.ts'
import {
  alreadyExists,
  deleteConflict,
  type IamCall,
  type IamOperation,
  identityNamed,
  limitExceeded,
  page,
  parseName,
  parsePath,
} from '../requests/iam-call.ts'
import { requireNoPolicies } from './attachments.ts'
import { showUser } from './users.ts'

export const GROUPS_MAX = 300
const GROUPS_OF_USER_MAX = 10
const NAME_CHARS_MAX = 128

const show = ({ identities: service }: IamCall, group: IdentityRecord): aws.Group => ({
  Path: group.path,
  GroupName: group.name,
  GroupId: group.id,
  Arn: service.arn('group', group),
  CreateDate: new Date(group.createdMs),
})

export const createGroup: IamOperation<aws.CreateGroupRequest, aws.CreateGroupResponse> = (input, call) => {
  const name = parseName('GroupName', input.GroupName, NAME_CHARS_MAX)
  if (call.identities.find('group', name) !== undefined) throw alreadyExists(`Group with name ${name} already exists.`)
  if (identities(call.database, 'group').length >= GROUPS_MAX)
    throw limitExceeded(`Cannot exceed quota for GroupsPerAccount: ${GROUPS_MAX}`)
  const path = parsePath(input.Path)
  const group: IdentityRecord = {
    ...{ kind: 'group', name, path, id: newIamId('AGPA'), createdMs: call.nowMs },
    ...{ inline: {}, attached: [] },
  }
  return { Group: show(call, putIdentity(call.database, group)) }
}

const membersOf = ({ database }: IamCall, { name }: IdentityRecord): IdentityRecord[] =>
  identities(database, 'user').filter(({ groups }) => groups?.includes(name))

export const getGroup: IamOperation<aws.GetGroupRequest, aws.GetGroupResponse> = (input, call) => {
  const group = identityNamed(call, 'group', input.GroupName)
  const { items, ...rest } = page(membersOf(call, group), input)
  return { ...rest, Group: show(call, group), Users: items.map((each) => showUser(call, each, false)) }
}

export const listGroups: IamOperation<aws.ListGroupsRequest, aws.ListGroupsResponse> = (input, call) => {
  const found = identities(call.database, 'group').filter(({ path }) => path.startsWith(input.PathPrefix ?? '/'))
  const { items, ...rest } = page(found, input)
  return { ...rest, Groups: items.map((each) => show(call, each)) }
}

export const listGroupsForUser: IamOperation<aws.ListGroupsForUserRequest, aws.ListGroupsForUserResponse> = (
  input,
  call,
) => {
  const { groups = [] } = identityNamed(call, 'user', input.UserName)
  const { items, ...rest } = page(groups, input)
  return { ...rest, Groups: items.map((name) => show(call, identityNamed(call, 'group', name))) }
}

export const addUserToGroup: IamOperation<aws.AddUserToGroupRequest, undefined> = (input, call) => {
  const { name } = identityNamed(call, 'group', input.GroupName)
  const user = identityNamed(call, 'user', input.UserName)
  const groups = [...new Set([...(user.groups ?? []), name])].sort()
  if (groups.length > GROUPS_OF_USER_MAX)
    throw limitExceeded(`Cannot exceed quota for GroupsPerUser: ${GROUPS_OF_USER_MAX}`)
  putIdentity(call.database, { ...user, groups })
}

export const removeUserFromGroup: IamOperation<aws.RemoveUserFromGroupRequest, undefined> = (input, call) => {
  const { name } = identityNamed(call, 'group', input.GroupName)
  const user = identityNamed(call, 'user', input.UserName)
  putIdentity(call.database, { ...user, groups: (user.groups ?? []).filter((each) => each !== name) })
}

export const deleteGroup: IamOperation<aws.DeleteGroupRequest, undefined> = (input, call) => {
  const group = identityNamed(call, 'group', input.GroupName)
  requireNoPolicies(group)
  if (membersOf(call, group).length > 0)
    throw deleteConflict('Cannot delete entity, must remove users from group first.')
  deleteIdentity(call.database, group)
}
