/** The start settings of a member of a multi-master cluster. */
import { createHash } from 'node:crypto'
import { engineNamed } from '../../engine/engines.ts'
import type { StartRequest } from '../../host/interface/host-agent.ts'
import { volumeName } from '../../protocol/lsn.ts'
import type { ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { memberOf, volumeOfMember } from '../../records/clusters/writer-group.ts'
import type { Authority } from '../../services/certificates/authority.ts'

/** Returns a UUID. A restored cluster has another one, so the members of its source cannot log in to it. */
const groupName = ({ resourceId }: ClusterRecord): string =>
  createHash('sha256')
    .update(resourceId)
    .digest('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5')

/** @returns only the parameters for servers of earlier states, which are not members */
export function memberSettings(
  parameters: StartRequest['parameters'],
  cluster: ClusterRecord,
  instance: InstanceRecord,
  authority: Authority,
): Partial<StartRequest> & Pick<StartRequest, 'parameters'> {
  const member = memberOf(cluster, instance)
  const volume = member && volumeOfMember(member)
  const { multiMaster } = engineNamed(cluster.engine)
  if (member === undefined || volume === undefined || multiMaster === undefined) return { parameters }
  const group = groupName(cluster)
  return {
    role: 'writer',
    volume: volumeName(volume),
    primary: null,
    readerCredentials: authority.issueReader(group, instance.settings.caIdentifier),
    parameters: multiMaster.parameters(parameters, group, member.slot),
  }
}
