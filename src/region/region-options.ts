import type { ApiListenAddress } from '../api/server.ts'
import type { Home } from '../host/home/home.ts'
import type { Machines, MachinesOptions } from '../host/machines.ts'
import type { RemoteAgent } from '../host/remote/remote-agent.ts'
import type { CopyCount } from '../protocol/group.ts'
import type { NameSettings } from './endpoints/region-names.ts'
import type { ControlReplica } from './managers/control-replica.ts'

export interface RegionOptions {
  readonly home: Home
  /** How many copies storage keeps in a new home; undefined: six. */
  readonly copies: CopyCount | undefined
  /** NAME=NUMBER, for storage nodes. */
  readonly nodeSettings: readonly string[]
  /** Memory for each engine; undefined: its class decides. */
  readonly memoryMib: number | undefined
  /** The client of this host's agent. The region does not own the agent's process (`host/agent-process.ts`). */
  readonly agent: RemoteAgent
  /** The folder with the data of all databases; undefined: it is in volumes (`host/data-place.ts`). */
  readonly databases?: string | undefined
  /** The machines of a region with several hosts; undefined: only that of `agent`. */
  readonly machines?: MachinesOptions
  /** Machines that run the instances of a benchmark, apart from those of the storage. */
  readonly instanceMachines?: Machines
  readonly names: NameSettings
  /** Where the API listens. */
  readonly api: ApiListenAddress
  /** Keeps the decisions of the active manager in etcd; undefined on a single host. It has restored the home's state. */
  readonly replica?: ControlReplica | undefined
  /** Takes messages for users. */
  readonly say: (line: string) => void
}
