/** Operations on the tags of EC2's resources. */

import { NETWORK_KINDS } from '../../../records/network/network-resources.ts'
import { removeTags } from '../../../records/resources/tags.ts'
import { type ConditionKeys, requestedTagKeys } from '../../calls/authorization.ts'
import { addTags } from '../../calls/tag-rules.ts'
import { refuse } from '../../errors/api-error.ts'
import { type FormNode, formValue } from '../../query/form.ts'
import { type Ec2Call, type Ec2Operation, typeOfId } from '../requests/ec2-call.ts'
import { needValue, parseTags } from '../requests/ec2-input.ts'
import { applyFilters, paginate } from '../requests/ec2-lists.ts'
import { nodesOf, textsOf } from '../requests/ec2-protocol.ts'

const ruleIds = ({ network }: Ec2Call): string[] =>
  network.all('security-group').flatMap(({ rules }) => rules.map(({ id }) => id))

/** @returns the ids in the request, if they exist and the caller may change their tags */
function taggedIds(input: FormNode, call: Ec2Call, keys: ConditionKeys): readonly string[] {
  needValue(input, 'ResourceId.1')
  const ids = textsOf(input, 'ResourceId')
  for (const id of ids) call.authorize(id, keys)
  const rules = new Set(ruleIds(call))
  for (const id of ids.filter((each) => !rules.has(each))) {
    const type = typeOfId(id)
    if (type === undefined || type === 'security-group-rule') refuse('InvalidID', `The ID '${id}' is not valid`)
    call.find(type, id)
  }
  return ids
}

export const CreateTags: Ec2Operation = (input, call) => {
  const tags = parseTags(nodesOf(input, 'Tag'))
  for (const id of taggedIds(input, call, requestedTagKeys(tags)))
    addTags(call.plane.database, call.arn(id), tags, ({ message }) => {
      refuse('TagLimitExceeded', message)
    })
  return { return: true }
}

/** Deletes all tags if the request names none. A tag that is named with a value is deleted only if it has that value. */
export const DeleteTags: Ec2Operation = (input, call) => {
  const named = nodesOf(input, 'Tag').map((node) => ({ key: needValue(node, 'Key'), value: formValue(node, 'Value') }))
  for (const id of taggedIds(input, call, named.length === 0 ? {} : { 'aws:TagKeys': named.map(({ key }) => key) })) {
    const keys = call
      .tags(id)
      .filter(
        (tag) =>
          named.length === 0 || named.some(({ key, value = tag.value }) => key === tag.key && value === tag.value),
      )
      .map(({ key }) => key)
    // Policies that protect single tags apply to requests that name none.
    if (named.length === 0) call.authorize(id, { 'aws:TagKeys': keys })
    removeTags(call.plane.database, call.arn(id), keys)
  }
  return { return: true }
}

export const DescribeTags: Ec2Operation = (input, call) => {
  call.authorize()
  const ids = [...NETWORK_KINDS.flatMap((kind) => call.network.all(kind).map(({ id }) => id)), ...ruleIds(call)]
  const all = ids.flatMap((id) => call.tags(id).map((tag) => ({ id, ...tag })))
  const found = applyFilters(all, input, call, {
    'resource-id': ({ id }) => id,
    'resource-type': ({ id }) => typeOfId(id),
    key: ({ key }) => key,
    value: ({ value }) => value,
  })
  const { items, nextToken } = paginate(found, input, ({ id, key }) => `${id} ${key}`)
  const tagSet = items.map(({ id, key, value }) => ({ resourceId: id, resourceType: typeOfId(id), key, value }))
  return { tagSet, nextToken }
}
