/** The messages between `borealis exec` and its broker process. */
import type { Launch } from '../../ipc/broker/launch-protocol.ts'
import type { ProgramSource } from '../../network/table.ts'

export const FORWARDED_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2'] as const

export interface Assignment {
  /** The root of the home. */
  readonly home: string
  readonly source: ProgramSource
  readonly launch: Launch
  /** Leaves ptrace(2) to the program's debugger. */
  readonly isDebuggable: boolean
}

export type ToBroker = Assignment | { readonly signal: NodeJS.Signals }

/** The program's exit status, or why it was not started. */
export type FromBroker = { readonly status: number } | { readonly problem: string }
