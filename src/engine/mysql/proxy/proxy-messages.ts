/** Messages between an instance's supervisor and its proxy. */
import type { EngineAddress } from '../../interface/database-engine.ts'
import type { SqlAnswer } from '../../interface/sql-request.ts'
import type { LoginServer } from '../../logins/token-check.ts'
import type { CausedFault, ServiceCall } from './region-calls.ts'

export interface ProxySettings {
  readonly listen: EngineAddress
  readonly server: EngineAddress
  /** PEM. */
  readonly certificate: string
  readonly key: string
  readonly authority: string
  /** The folder with the server's socket. */
  readonly runFolder: string
  readonly transferFolder: string
  readonly reservedDiskBytes: number
  /** How users log in with tokens of IAM; null: they cannot. */
  readonly tokens: { readonly server: LoginServer; readonly password: string } | null
  /** The ARN of the IAM role for S3, if the cluster has several. */
  readonly s3Role: string | null
  /** Whether the server is a member of a multi-master cluster. Then the proxy listens when its `Access` allows that. */
  readonly isMember?: boolean
}

/** Whether clients of a member can connect, and write. It never returns to `closed`. */
export type Access = 'closed' | 'open' | 'paused'

export type ToGroupProxy =
  | { readonly is: 'access'; readonly access: Access }
  /** Answers either message of the proxy. */
  | { readonly is: 'turn'; readonly id: number; readonly problem: string | null }

export interface FromGroupProxy {
  readonly is: 'begin-turn' | 'end-turn'
  readonly id: number
}

export type ToProxy =
  | ToGroupProxy
  | { readonly is: 'settings'; readonly settings: ProxySettings }
  | { readonly is: 'answer'; readonly id: string; readonly answer: SqlAnswer }

export type FromProxy =
  | FromGroupProxy
  | { readonly is: 'listening' }
  | { readonly is: 'call'; readonly call: ServiceCall | CausedFault }
  /** The proxy does not wait for the answer any more. */
  | { readonly is: 'ended'; readonly id: string }
  | { readonly is: 'error'; readonly what: string; readonly message: string }
