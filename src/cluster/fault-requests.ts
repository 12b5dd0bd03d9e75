/**
 * Injects faults that SQL has requested (`aurora_inject_...`) and that only the region can cause: those of readers and of
 * storage. A request is part of the instance's reports until it is answered, so it arrives repeatedly and is handled once.
 */
import type { FaultRequest, RequestedFault } from '../engine/interface/fault-request.ts'
import { answerRequest, type InstanceCommand } from '../instance/messages/instance-command.ts'
import type { NodeFault } from '../storage/zone/node-faults.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import type { Observation } from './decisions/availability.ts'

export interface FaultDependencies {
  tell(instance: string, command: InstanceCommand): void
  /** Names of the storage nodes. SQL refers to them by their index. */
  nodes(): readonly string[]
  /** Resolves when the node has the fault. */
  inject(node: string, fault: NodeFault): Promise<void>
}

/** The instances of one cluster. */
export interface FaultMembers {
  readonly names: readonly string[]
  readonly writer: string | null
}

const MS = 1000

export class FaultRequests {
  readonly #dependencies: FaultDependencies
  /** Handled requests that are still reported. */
  #handled: ReadonlySet<string> = new Set()

  constructor(dependencies: FaultDependencies) {
    this.#dependencies = dependencies
  }

  /** Call this every second with all clusters, as the sessions that have sent requests wait for an answer. */
  async handleRequests(clusters: readonly FaultMembers[], seen: Observation['seen']): Promise<void> {
    const requests = clusters.flatMap((members) =>
      members.names.flatMap((name) =>
        (seen.get(name)?.report?.requests ?? []).flatMap((request) =>
          'fault' in request ? [{ members, name, request }] : [],
        ),
      ),
    )
    const before = this.#handled
    this.#handled = new Set(requests.map(({ request }) => request.id))
    const unhandled = requests.filter(({ request }) => !before.has(request.id))
    await Promise.all(unhandled.map(({ members, name, request }) => this.#answer(members, name, request)))
  }

  async #answer(members: FaultMembers, instance: string, { id, fault }: FaultRequest): Promise<void> {
    let problem: string | null = null
    try {
      await this.#inject(members, fault)
    } catch (error) {
      problem = messageOf(error)
    }
    this.#dependencies.tell(instance, answerRequest(id, { problem }))
  }

  async #inject(members: FaultMembers, fault: RequestedFault): Promise<void> {
    switch (fault.kind) {
      case 'replica-failure':
        return this.#stallReaders(members, fault)
      case 'disk-failure':
      case 'disk-congestion':
        return this.#dependencies.inject(this.#nodeAt(fault.index), nodeFault(fault))
      case 'crash':
        throw new UserError('the instance itself handles crashes')
    }
  }

  #stallReaders({ names, writer }: FaultMembers, fault: RequestedFault & { readonly kind: 'replica-failure' }): void {
    const readers = names.filter((name) => name !== writer && (fault.replica === null || fault.replica === name))
    if (readers.length === 0)
      throw new UserError(
        fault.replica === null ? 'the cluster has no reader' : `the cluster has no reader ${fault.replica}`,
      )
    const { percent, seconds } = fault
    for (const name of readers) this.#dependencies.tell(name, { do: 'stall', percent: Math.round(percent), seconds })
  }

  #nodeAt(index: number): string {
    const nodes = this.#dependencies.nodes()
    const node = nodes[index]
    if (node === undefined) throw new UserError(`index must be between 0 and ${nodes.length - 1}`)
    return node
  }
}

function nodeFault(fault: RequestedFault & { readonly kind: 'disk-failure' | 'disk-congestion' }): NodeFault {
  const { percent, seconds } = fault
  const untilMs = Date.now() + seconds * MS
  return fault.kind === 'disk-failure'
    ? { kind: 'failing-disk', percent, untilMs }
    : { kind: 'slow-disk', percent, msMin: fault.msMin, msMax: fault.msMax, untilMs }
}
