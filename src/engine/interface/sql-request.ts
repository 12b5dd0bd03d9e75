/** The requests of SQL functions to the region, and how an instance reports them to the control plane until they are answered. */
import type { FaultRequest } from './fault-request.ts'

/**
 * A folder in the run folder of an instance, with a file for the data of each call. The file has the id of the request as its
 * name, and belongs to the engine's user.
 */
export const TRANSFER_FOLDER = 'transfers'

/** The services outside of the database that SQL uses. `s3-load` and `s3-save` transfer several objects at once. */
export const SERVICES = ['s3-import', 's3-export', 's3-load', 's3-save', 'lambda'] as const
export type Service = (typeof SERVICES)[number]

export interface ServiceRequest {
  readonly id: string
  /** The region need not begin with it after this time. */
  readonly untilMs: number
  readonly call: {
    readonly service: Service
    /** The arguments as JSON, in base64. */
    readonly arguments: string
  }
}

export type SqlRequest = FaultRequest | ServiceRequest

export interface SqlAnswer {
  /** Why the request failed; null: it succeeded. */
  readonly problem: string | null
  /** JSON; only for services. */
  readonly result?: string
}
