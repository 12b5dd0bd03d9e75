/** Tags of users, roles and policies. */
import type { Tag } from '@aws-sdk/client-iam'
import { removeTags } from '../../../records/resources/tags.ts'
import { addTags } from '../../calls/tag-rules.ts'
import {
  type IamCall,
  type IamOperation,
  identityNamed,
  page,
  parseTags,
  refuseTags,
  showTags,
} from '../requests/iam-call.ts'
import { getPolicy } from './managed-policies.ts'

interface Tagged {
  readonly UserName?: string | undefined
  readonly RoleName?: string | undefined
  readonly PolicyArn?: string | undefined
}

const arnOf = (call: IamCall, { UserName, RoleName, PolicyArn }: Tagged): string =>
  PolicyArn === undefined
    ? UserName === undefined
      ? call.identities.arn('role', identityNamed(call, 'role', RoleName))
      : call.identities.arn('user', identityNamed(call, 'user', UserName))
    : (getPolicy({ PolicyArn }, call).Policy?.Arn ?? '')

const tag: IamOperation<Tagged & { readonly Tags?: readonly Tag[] | undefined }, undefined> = (input, call) => {
  const arn = arnOf(call, input)
  addTags(call.database, arn, parseTags(input.Tags), refuseTags)
}

const untag: IamOperation<Tagged & { readonly TagKeys?: readonly string[] | undefined }, undefined> = (input, call) => {
  removeTags(call.database, arnOf(call, input), input.TagKeys ?? [])
}

type ListRequest = Tagged & { readonly Marker?: string | undefined; readonly MaxItems?: number | undefined }

const list: IamOperation<ListRequest, object> = (input, call) => {
  const { items, ...rest } = page(showTags(call, arnOf(call, input)), input)
  return { ...rest, Tags: items }
}

export {
  list as listPolicyTags,
  list as listRoleTags,
  list as listUserTags,
  tag as tagPolicy,
  tag as tagRole,
  tag as tagUser,
  untag as untagPolicy,
  untag as untagRole,
  untag as untagUser,
}
