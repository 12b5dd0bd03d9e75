/** The settings and reports of front ends: the gateway's listeners in front of instances that can pause. */
import { fields, oneOf, text } from '../system/text/json-fields.ts'
import { parseSocketAddress, type SocketAddress } from './socket-address.ts'

const MODES = ['open', 'draining', 'holding'] as const
const ROLES = ['writer', 'reader'] as const

/** The time for which a client waits for a cluster to resume. */
export const RESUME_MS_MAX = 30_000

/** Instances have addresses in 127.20.0.0/17. Their front ends use the other half of the /16, which has the same routing rule. */
export const frontAddress = (instanceAddress: string): string =>
  instanceAddress.replace(/^(\d+\.\d+)\.(\d+)/, (_, network, octet) => `${network}.${Number(octet) ^ 128}`)

export interface FrontEndSettings {
  /** The instance. */
  readonly name: string
  /** `EngineKind.name` */
  readonly engine: string
  /** Clients that wait are refused when it changes. */
  readonly role: (typeof ROLES)[number]
  readonly listen: SocketAddress
  /** The engine, or its proxy. */
  readonly target: SocketAddress
  /**
   * - `open`: new connections are passed to the target.
   * - `draining`: they wait, while the control plane finds out whether the cluster can pause.
   * - `holding`: they wait for the instance to resume.
   */
  readonly mode: (typeof MODES)[number]
  /** Identifies an attempt to pause, while it is `draining`. */
  readonly drain?: string
  /** The server's greeting in base64, which is imitated while it is `holding`. */
  readonly greeting?: string
  /** PEM, for the errors of clients that want TLS. Only present while a resume takes long, and never written to a disk. */
  readonly credentials?: { readonly certificate: string; readonly key: string }
}

export interface FrontEndReport {
  readonly name: string
  /** Why it does not listen. */
  readonly problem: string | null
  /** Changes whenever a client has sent its first bytes, or such a client has left. */
  readonly usage: string
  /** Connections to the target whose clients have sent something. */
  readonly sessions: number
  /** Connections to the target whose clients have sent nothing yet. */
  readonly silent: number
  /** Clients that have sent something, and wait. */
  readonly waiting: number
  /** The attempt to pause since which no connection is passed on, with the server's greeting if it can be imitated. */
  readonly drained: { readonly drain: string; readonly greeting: string | null } | null
}

function parseCredentials(value: unknown, path: string): NonNullable<FrontEndSettings['credentials']> {
  const { certificate, key } = fields(value, path, ['certificate', 'key'])
  return { certificate: text(certificate, `${path}.certificate`), key: text(key, `${path}.key`) }
}

/** @throws SystemError `InvalidField` */
export function parseFrontEnd(value: unknown, path: string): FrontEndSettings {
  const optional = ['drain', 'greeting', 'credentials'] as const
  const raw = fields(value, path, ['name', 'engine', 'role', 'listen', 'target', 'mode'], optional)
  return {
    name: text(raw.name, `${path}.name`),
    engine: text(raw.engine, `${path}.engine`),
    role: oneOf(raw.role, `${path}.role`, ROLES),
    listen: parseSocketAddress(raw.listen, `${path}.listen`),
    target: parseSocketAddress(raw.target, `${path}.target`),
    mode: oneOf(raw.mode, `${path}.mode`, MODES),
    ...(raw.drain !== undefined && { drain: text(raw.drain, `${path}.drain`) }),
    ...(raw.greeting !== undefined && { greeting: text(raw.greeting, `${path}.greeting`) }),
    ...(raw.credentials !== undefined && { credentials: parseCredentials(raw.credentials, `${path}.credentials`) }),
  }
}
