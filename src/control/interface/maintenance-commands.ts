/** The arguments and responses of `borealis maintenance`. */

/** An entry of `maintenance list --json`, and of `maintenance` in `status --json`. */
export interface MaintenanceStatus {
  /** null: the whole region. */
  readonly host: string | null
  /** ISO 8601 */
  readonly since: string
  readonly until: string
  /** Measured by the active manager, whose clock decides. */
  readonly remainingMs: number
}

export interface MaintenanceTarget {
  /** A name or an address; null: the whole region. */
  readonly host: string | null
}

export interface MaintenanceCommandTypes {
  /** Starts maintenance mode, or replaces its expiry. `writers`: the instances that would not fail over now. */
  startMaintenance: {
    argument: MaintenanceTarget & { readonly durationMs: number }
    result: MaintenanceStatus & { readonly writers: readonly string[] }
  }
  /** Responds with the host's name, and with the periods that continue. */
  endMaintenance: {
    argument: MaintenanceTarget
    result: MaintenanceTarget & { readonly wasOn: boolean; readonly remaining: readonly MaintenanceStatus[] }
  }
}

export const targetText = (host: string | null): string => host ?? 'the region'
