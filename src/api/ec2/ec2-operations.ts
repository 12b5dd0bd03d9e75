/** All operations of EC2. Each export of a file in `operations/` is one, with AWS's name. */

import type { HttpResponse, RequestContext, Responder } from '../calls/service.ts'
import { ApiError, malformed, refuse } from '../errors/api-error.ts'
import { respondForMissingService } from '../protocols/missing-service.ts'
import { formValue, parseForm } from '../query/form.ts'
import type { ReceivedRequest } from '../signature/verify.ts'
import * as gateways from './operations/gateways.ts'
import * as networkAcls from './operations/network-acls.ts'
import * as region from './operations/region.ts'
import * as routeTables from './operations/route-tables.ts'
import * as securityGroups from './operations/security-groups.ts'
import * as subnets from './operations/subnets.ts'
import * as tags from './operations/tags.ts'
import * as endpoints from './operations/vpc-endpoints.ts'
import * as vpcs from './operations/vpcs.ts'
import { Ec2Call, type Ec2Operation } from './requests/ec2-call.ts'
import { flagOf } from './requests/ec2-input.ts'
import { responseXml, shapeOf, toObject } from './requests/ec2-protocol.ts'

export const EC2_OPERATIONS: ReadonlyMap<string, Ec2Operation> = new Map(
  [region, vpcs, subnets, routeTables, networkAcls, gateways, endpoints, securityGroups, tags].flatMap((module) =>
    Object.entries<Ec2Operation>(module),
  ),
)

/** @throws ApiError */
async function respond(request: ReceivedRequest, context: RequestContext): Promise<HttpResponse> {
  const { method, url, body } = request
  const input = parseForm(method === 'GET' ? new URL(url, 'http://host').search : Buffer.from(body).toString())
  const name = formValue(input, 'Action')
  if (name === undefined) throw malformed('The request has no Action.')
  for (const each of ['Action', 'Version']) input.delete(each)
  const operation = EC2_OPERATIONS.get(name)
  if (operation === undefined)
    refuse(
      'InvalidAction',
      `This region does not support ${name.slice(0, 80)}. Of EC2 it has VPCs, subnets, security groups, route tables, network ACLs, internet and NAT gateways, and VPC endpoints (docs/use/endpoints.md#networks)`,
    )
  context.onCall({ shape: { name, input: shapeOf(input, name), output: null }, input: toObject(input) })
  const output = context.plane.transaction(() => {
    const result = operation(input, new Ec2Call(context, name, input))
    // The error rolls the changes back.
    if (flagOf(input, 'DryRun'))
      throw new ApiError('DryRunOperation', 412, 'Request would have succeeded, but DryRun flag is set.')
    return result
  })
  return { status: 200, contentType: 'text/xml', body: responseXml(name, context.requestId, output) }
}

export const responder: Responder = {
  respond,
  respondWithError: (error, requestId, request) => respondForMissingService('ec2', error, requestId, request),
}
