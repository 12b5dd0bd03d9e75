/** Turns the Data API of a cluster on and off. */
import type * as aws from '@aws-sdk/client-rds'
import { changeableStatuses } from '../../../records/clusters/settings-change.ts'
import { parseArn } from '../../../records/names/arn.ts'
import { fault } from '../requests/fault.ts'
import type { Call, Operation } from '../requests/operation.ts'

function setHttpEndpoint({ plane }: Call, arn = '', httpEndpoint: boolean): aws.EnableHttpEndpointResponse {
  const parsed = parseArn(plane, arn)
  const cluster = parsed?.type === 'cluster' ? plane.cluster(parsed.name.toLowerCase()) : undefined
  if (cluster === undefined) throw fault('ResourceNotFoundFault', `There is no DB cluster with the ARN ${arn}.`)
  const { name, status } = cluster
  if (!changeableStatuses({}).includes(status))
    throw fault('InvalidResourceStateFault', `The DB cluster ${name} cannot be changed in the state ${status}.`)
  plane.transaction(() => plane.modifyCluster(name, { httpEndpoint }, false))
  return { ResourceArn: arn, HttpEndpointEnabled: httpEndpoint }
}

export const enableHttpEndpoint: Operation<aws.EnableHttpEndpointRequest, aws.EnableHttpEndpointResponse> = (
  input,
  call,
) => setHttpEndpoint(call, input.ResourceArn, true)

export const disableHttpEndpoint: Operation<aws.DisableHttpEndpointRequest, aws.DisableHttpEndpointResponse> = (
  input,
  call,
) => setHttpEndpoint(call, input.ResourceArn, false)
