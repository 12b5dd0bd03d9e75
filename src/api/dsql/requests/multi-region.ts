/** `multiRegionProperties` of requests. */
import type { MultiRegionProperties } from '@aws-sdk/client-dsql'
import { invalid } from './dsql-errors.ts'

/** @throws ApiError `ValidationException` */
export function refuseMultiRegion({ witnessRegion, clusters = [] }: MultiRegionProperties = {}): void {
  if (witnessRegion !== undefined || clusters.length > 0)
    throw invalid('multiRegionProperties is not supported: a cluster is in one region.')
}
