/** The tags of new snapshots. */
import { type Tag, tagsOf } from '../../../records/resources/tags.ts'
import { arn, type Call } from './operation.ts'

/** @param given the tags of the request; with `CopyTagsToSnapshot`, those of the cluster are added */
export function newSnapshotTags(call: Call, cluster: string, given: readonly Tag[]): Tag[] {
  const isCopied = call.plane.cluster(cluster)?.settings.copyTagsToSnapshot ?? false
  const inherited = isCopied ? tagsOf(call.plane.database, arn(call, 'cluster', cluster)) : []
  return [...new Map([...inherited, ...given].map((tag) => [tag.key, tag])).values()]
}
