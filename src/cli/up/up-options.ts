/** The options of `borealis up`, in the foreground or in the background. */
import type { SocketAddress } from '../../gateway/socket-address.ts'
import type { AgentProcess } from '../../host/agent-process.ts'
import type { DataPlace } from '../../host/home/data-place.ts'
import type { Home } from '../../host/home/home.ts'
import type { RememberedSettings } from '../../host/home/remembered-settings.ts'
import type { CopyCount } from '../../protocol/group.ts'

export interface UpOptions {
  readonly home: Home
  readonly demo: boolean
  /** The engine of the demo cluster, if it has to be created: `EngineKind.shortName`. */
  readonly engine: string
  /** Readers of the demo cluster, if it has to be created. */
  readonly readers: number
  /** How many copies storage should keep of all data; undefined: as before, or six in a new home. */
  readonly copies: CopyCount | undefined
  /** Where connections to the cluster `demo` are accepted in addition to its endpoints. */
  readonly listen: SocketAddress | undefined
  readonly nodeSettings: readonly string[]
  readonly memoryMib: number | undefined
  /** Whether a copy of a home may use the backup store of its original. */
  readonly takesOverBackups?: boolean
}

/** Why a host has ended. Unless it was stopped, it starts again. `moved`: it has another IP address. */
export type HostEnd = 'stopped' | 'converted' | 'moved'

/** The parts of this host that `up-host.ts` has prepared for a region. */
export interface OwnHost {
  readonly process: AgentProcess
  readonly place: DataPlace
  readonly settings: RememberedSettings
  /** Resolves at Ctrl-C, SIGTERM or SIGHUP. */
  readonly signalled: Promise<void>
}
