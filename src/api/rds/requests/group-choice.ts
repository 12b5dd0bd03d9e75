/** Finds the groups that a request assigns to a cluster or an instance. */
import type { ClusterEngine } from '../../../records/resources/parameter-family.ts'
import { defaultGroupName, type GroupKind, parameterGroup } from '../../../records/resources/parameter-groups.ts'
import { DEFAULT_SUBNET_GROUP, subnetGroup } from '../../../records/resources/subnet-groups.ts'
import { invalidCombination } from '../../errors/api-error.ts'
import { families } from './engine-versions.ts'
import { fault } from './fault.ts'
import type { Call } from './operation.ts'
import { defaultOptionGroup } from './option-group-names.ts'

const NOT_FOUND = {
  cluster: ['DBClusterParameterGroupNotFoundFault', 'DBClusterParameterGroup'],
  instance: ['DBParameterGroupNotFoundFault', 'DBParameterGroup'],
} as const satisfies Record<GroupKind, readonly [string, string]>

/** @param given undefined or empty: the family's default group @throws ApiError when the group is of another family */
export function parameterGroupFor({ plane }: Call, kind: GroupKind, given: string | undefined, family: string): string {
  if (given === undefined || given === '') return defaultGroupName(family)
  const name = given.toLowerCase()
  const group = parameterGroup(plane.database, kind, name, families())
  const [shape, what] = NOT_FOUND[kind]
  if (group === undefined) throw fault(shape, `${what} not found: ${name}`)
  if (group.family !== family)
    throw invalidCombination(
      `The Parameter Group ${name} with DBParameterGroupFamily ${group.family} cannot be used for this instance. Please use a Parameter Group with DBParameterGroupFamily ${family}`,
    )
  return name
}

export function subnetGroupFor({ plane }: Call, given: string | undefined): string {
  const name = (given ?? DEFAULT_SUBNET_GROUP).toLowerCase()
  if (subnetGroup(plane.database, name, plane.zones) === undefined)
    throw fault('DBSubnetGroupNotFoundFault', `DB subnet group '${name}' does not exist.`)
  return name
}

/** Only the default group of each version exists. @throws ApiError for any other */
export function checkOptionGroup(cluster: ClusterEngine, given: string | undefined): void {
  if (given !== undefined && given.toLowerCase() !== defaultOptionGroup(cluster))
    throw fault('OptionGroupNotFoundFault', `Specified OptionGroupName: ${given} not found.`)
}
