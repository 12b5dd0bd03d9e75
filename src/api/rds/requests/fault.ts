import { ApiError } from '../../errors/api-error.ts'
import { FAULT_SHAPES } from '../../query/shapes.ts'

/** @param shape the name of an error in AWS's model, such as `DBInstanceNotFoundFault`; its code in responses may differ */
export function fault(shape: string, message: string, options?: ErrorOptions): ApiError {
  const known = FAULT_SHAPES.get(shape)
  if (known === undefined) throw new TypeError(`the RDS API has no error ${shape}`)
  return new ApiError(known.code, known.status, message, options)
}
