/** Option groups. Aurora has no options, so only the default group of each major version exists. */
import type { DescribeOptionGroupsMessage, OptionGroup, OptionGroups } from '@aws-sdk/client-rds'
import { type ClusterEngine, parameterFamily } from '../../../records/resources/parameter-family.ts'
import { fault } from '../../calls/api-error.ts'
import { majorVersions, type VersionOfEngine } from '../engine-versions.ts'
import { arn, type Call, type Operation } from '../operation.ts'
import { applyFilters, paginate } from '../pagination.ts'

/** `default:aurora-postgresql-17`, `default:aurora-mysql-8-0` */
const groupName = (engine: string, major: string): string => `default:${engine}-${major.replaceAll('.', '-')}`

export const defaultOptionGroup = (cluster: ClusterEngine): string =>
  groupName(cluster.engine, parameterFamily(cluster).slice(cluster.engine.length))

const describeOptionGroup = (
  call: Call,
  { engine: { name: engine }, version: { major } }: VersionOfEngine,
): OptionGroup => ({
  OptionGroupName: groupName(engine, major),
  OptionGroupDescription: `Default option group for ${engine} ${major}`,
  EngineName: engine,
  MajorEngineVersion: major,
  Options: [],
  AllowsVpcAndNonVpcInstanceMemberships: true,
  OptionGroupArn: arn(call, 'og', groupName(engine, major)),
})

export const describeOptionGroups: Operation<DescribeOptionGroupsMessage, OptionGroups> = (input, call) => {
  const { OptionGroupName: name, EngineName: engine, MajorEngineVersion: major } = input
  const groups = majorVersions()
    .map((version) => describeOptionGroup(call, version))
    .filter(
      (group) =>
        (name === undefined || name.toLowerCase() === group.OptionGroupName) &&
        (engine === undefined || engine === group.EngineName) &&
        (major === undefined || major === group.MajorEngineVersion),
    )
  if (name !== undefined && groups.length === 0)
    throw fault('OptionGroupNotFoundFault', `Specified OptionGroupName: ${name} not found.`)
  const { items, marker } = paginate(
    applyFilters(groups, input, {}),
    input,
    ({ OptionGroupName = '' }) => OptionGroupName,
  )
  return { Marker: marker, OptionGroupsList: [...items] }
}
