/** Option groups. Aurora has no options, so only the default group of each major version exists. */
import type { DescribeOptionGroupsMessage, OptionGroup, OptionGroups } from '@aws-sdk/client-rds'
import { majorVersions, type VersionOfEngine } from '../requests/engine-versions.ts'
import { fault } from '../requests/fault.ts'
import { arn, type Call, type Operation } from '../requests/operation.ts'
import { optionGroupName } from '../requests/option-group-names.ts'
import { applyFilters, paginate } from '../requests/pagination.ts'

const describeOptionGroup = (
  call: Call,
  { engine: { name: engine }, version: { major } }: VersionOfEngine,
): OptionGroup => ({
  OptionGroupName: optionGroupName(engine, major),
  OptionGroupDescription: `Default option group for ${engine} ${major}`,
  EngineName: engine,
  MajorEngineVersion: major,
  Options: [],
  AllowsVpcAndNonVpcInstanceMemberships: true,
  OptionGroupArn: arn(call, 'og', optionGroupName(engine, major)),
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
