/** The errors of Aurora DSQL's API, with their statuses and members. */
import type { ValidationExceptionReason } from '@aws-sdk/client-dsql'
import type { ControlPlaneError } from '../../../records/control-plane-error.ts'
import type { ApiError } from '../../errors/api-error.ts'
import { DetailedError } from '../../protocols/rest-json-responder.ts'

const resource = (identifier: string) => ({ resourceId: identifier, resourceType: 'cluster' })

export const invalid = (message: string, reason: ValidationExceptionReason = 'fieldValidationFailed'): ApiError =>
  new DetailedError('ValidationException', 400, message, { reason })

export const notFound = (identifier: string, message = `The cluster ${identifier} does not exist.`): ApiError =>
  new DetailedError('ResourceNotFoundException', 404, message, resource(identifier))

export const conflict = (identifier: string, message: string): ApiError =>
  new DetailedError('ConflictException', 409, message, resource(identifier))

export function errorOf({ code, message }: ControlPlaneError, identifier: string): ApiError {
  switch (code) {
    case 'ClusterNotFound':
      return notFound(identifier)
    case 'ClusterState':
      // Without a cluster, it is the region that cannot do what was asked for.
      return identifier === '' ? invalid(message, 'other') : conflict(identifier, message)
    case 'DeletionProtected':
      return invalid(message, 'deletionProtectionEnabled')
    case 'ClusterQuota':
    case 'InstanceQuota': {
      const quota = { serviceCode: 'dsql', quotaCode: code === 'ClusterQuota' ? 'clusters' : 'memory' }
      return new DetailedError('ServiceQuotaExceededException', 402, message, { ...resource(identifier), ...quota })
    }
    default:
      return invalid(message)
  }
}
