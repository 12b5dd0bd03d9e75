/** Tags of clusters. */
import type * as aws from '@aws-sdk/client-dsql'
import type { DsqlCluster } from '../../../records/clusters/cluster-records.ts'
import { dsqlArnOf, PROCESSORS_MIN, PROCESSORS_TAG } from '../../../records/clusters/dsql-records.ts'
import { removeTags, tagsOf } from '../../../records/resources/tags.ts'
import { type ConditionKeys, requestedTagKeys } from '../../calls/authorization.ts'
import { addTags, toTagMap } from '../../calls/tag-rules.ts'
import { refuseTags, requestedProcessors, requestedTags } from '../requests/cluster-tags.ts'
import { authorizedCluster, type DsqlCall, type DsqlOperation } from '../requests/dsql-call.ts'
import { invalid } from '../requests/dsql-errors.ts'

function taggedCluster(call: DsqlCall, arn: string, keys?: ConditionKeys): DsqlCluster {
  const prefix = dsqlArnOf(call.plane, '')
  if (!arn.startsWith(prefix))
    throw invalid(`resourceArn must be that of a cluster of this account: ${prefix}IDENTIFIER.`)
  return authorizedCluster(call, arn.slice(prefix.length), keys)
}

/** Changes tags and processors together. @param processors undefined: their number stays */
async function changeTags(call: DsqlCall, { name }: DsqlCluster, processors: number | undefined, change: () => void) {
  const { plane, dsql } = call
  if (processors === undefined) return plane.transaction(change)
  // The right to tag a cluster is not one to end its sessions.
  authorizedCluster({ ...call, operation: 'UpdateCluster' }, name)
  const preparation = await dsql.prepare()
  plane.transaction(() => {
    change()
    dsql.setProcessors(name, processors, preparation)
  })
}

export const listTagsForResource: DsqlOperation<aws.ListTagsForResourceInput, aws.ListTagsForResourceOutput> = (
  { resourceArn = '' },
  call,
) => {
  taggedCluster(call, resourceArn)
  return { tags: toTagMap(tagsOf(call.plane.database, resourceArn)) }
}

export const tagResource: DsqlOperation<aws.TagResourceInput, void> = ({ resourceArn = '', tags: map }, call) => {
  const tags = requestedTags(map)
  const cluster = taggedCluster(call, resourceArn, requestedTagKeys(tags))
  return changeTags(call, cluster, requestedProcessors(tags), () =>
    addTags(call.plane.database, resourceArn, tags, refuseTags),
  )
}

export const untagResource: DsqlOperation<aws.UntagResourceInput, void> = (
  { resourceArn = '', tagKeys = [] },
  call,
) => {
  const cluster = taggedCluster(call, resourceArn, { 'aws:TagKeys': tagKeys })
  const processors = tagKeys.includes(PROCESSORS_TAG) ? PROCESSORS_MIN : undefined
  return changeTags(call, cluster, processors, () => removeTags(call.plane.database, resourceArn, tagKeys))
}
