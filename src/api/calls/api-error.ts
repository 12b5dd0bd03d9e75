import { FAULT_SHAPES } from '../query/shapes.ts'

/** An error response, with the code and HTTP status that AWS's services use. */
export class ApiError extends Error {
  readonly code: string
  /** The HTTP status. From 500 on, the fault is ours, not the caller's. */
  readonly status: number
  constructor(code: string, status: number, message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = 'ApiError'
    this.code = code
    this.status = status
  }
}

/** @param shape the name of an error in AWS's model, such as `DBInstanceNotFoundFault`; its code in responses may differ */
export function fault(shape: string, message: string, options?: ErrorOptions): ApiError {
  const known = FAULT_SHAPES.get(shape)
  if (known === undefined) throw new TypeError(`the RDS API has no error ${shape}`)
  return new ApiError(known.code, known.status, message, options)
}

// Errors that the service returns, but that are not in its model.
export const invalidValue = (message: string): ApiError => new ApiError('InvalidParameterValue', 400, message)
export const invalidCombination = (message: string): ApiError =>
  new ApiError('InvalidParameterCombination', 400, message)
export const missingParameter = (name: string): ApiError =>
  new ApiError('MissingParameter', 400, `The request must contain the parameter ${name}.`)
export const malformed = (message: string): ApiError => new ApiError('MalformedInput', 400, message)
