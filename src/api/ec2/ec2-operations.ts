/** All operations of EC2. Each export of a file in `operations/` is one, with AWS's name. */

import * as gateways from './operations/gateways.ts'
import * as networkAcls from './operations/network-acls.ts'
import * as region from './operations/region.ts'
import * as routeTables from './operations/route-tables.ts'
import * as securityGroups from './operations/security-groups.ts'
import * as subnets from './operations/subnets.ts'
import * as tags from './operations/tags.ts'
import * as endpoints from './operations/vpc-endpoints.ts'
import * as vpcs from './operations/vpcs.ts'
import type { Ec2Operation } from './requests/ec2-call.ts'

export const EC2_OPERATIONS: ReadonlyMap<string, Ec2Operation> = new Map(
  [region, vpcs, subnets, routeTables, networkAcls, gateways, endpoints, securityGroups, tags].flatMap((module) =>
    Object.entries<Ec2Operation>(module),
  ),
)
