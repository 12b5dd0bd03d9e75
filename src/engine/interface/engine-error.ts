/**
 * Errors of database engines, with a closed set of codes in two families, as in `protocol/errors.ts`: `caller` (the request was
 * wrong) and `operation` (it could not be carried out).
 */
export type EngineErrorFamily = 'caller' | 'operation'

interface CodeTraits {
  readonly family: EngineErrorFamily
  /** The same request may succeed later. */
  readonly retryable: boolean
}

const CODES = {
  /** There is no such engine. */
  UnknownEngine: { family: 'caller', retryable: false },
  /** There is no such engine version, or not for this machine. */
  UnknownVersion: { family: 'caller', retryable: false },
  /** A parameter, name or path that the engine does not accept, or that would break guarantees of the storage. */
  BadParameter: { family: 'caller', retryable: false },
  /** The folder contains no data of this engine, or incomplete data. */
  NotADataDirectory: { family: 'caller', retryable: false },
  /** The data is of another major version than the binaries. */
  WrongVersion: { family: 'caller', retryable: false },
  /** The folder for a new database is not empty. */
  AlreadyExists: { family: 'caller', retryable: false },
  /** The operation is not possible in the engine's current state. */
  WrongState: { family: 'caller', retryable: false },
  /** Another process uses this data directory. */
  InUse: { family: 'operation', retryable: true },
  /** The engine's programs could not be installed. */
  NotInstalled: { family: 'operation', retryable: true },
  /** The machine lacks something the engine needs. */
  MachineNotReady: { family: 'operation', retryable: false },
  /** The engine ended before it accepted connections. */
  StartFailed: { family: 'operation', retryable: true },
  /** The engine refused a request, or ended before it answered. */
  OperationFailed: { family: 'operation', retryable: true },
  TimedOut: { family: 'operation', retryable: true },
} as const satisfies Record<string, CodeTraits>

export type EngineErrorCode = keyof typeof CODES

export class EngineError extends Error {
  readonly code: EngineErrorCode
  constructor(code: EngineErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = 'EngineError'
    this.code = code
  }
  get family(): EngineErrorFamily {
    return CODES[this.code].family
  }
  get retryable(): boolean {
    return CODES[this.code].retryable
  }
}
