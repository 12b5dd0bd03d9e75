/** The machines of a region as the control plane sees them: the agent of each, and whether it answers. */
import type { HostAgent, HostEvent } from './interface/host-agent.ts'
import type { Machine } from './peers/machine.ts'

export interface MachinesOptions {
  /** The machine of this process. */
  readonly self: string
  readonly machines: readonly Machine[]
  /** @param removed aborts when the machine has left the region */
  readonly connect: (machine: Machine, removed: AbortSignal) => HostAgent
}

type Listener = (machine: string, event: HostEvent) => void

interface Member {
  readonly agent: HostAgent
  readonly removed: AbortController
  isSilent: boolean
}

export class Machines {
  readonly self: string
  readonly #connect: MachinesOptions['connect']
  readonly #members = new Map<string, Member>()
  readonly #listeners: Listener[] = []
  readonly #changeListeners: (() => void)[] = []
  #machines: readonly Machine[] = []

  constructor({ self, machines, connect }: MachinesOptions) {
    this.self = self
    this.#connect = connect
    this.set(machines)
  }

  /** Oldest first. */
  list(): readonly Machine[] {
    return this.#machines
  }

  /** Replaces the machines, after one has joined, left or changed. */
  set(machines: readonly Machine[]): void {
    this.#machines = machines
    for (const [name, { removed }] of this.#members) {
      if (machines.some((each) => each.name === name)) continue
      this.#members.delete(name)
      removed.abort()
    }
    for (const machine of machines) if (!this.#members.has(machine.name)) this.#add(machine)
    this.#changed()
  }

  #add(machine: Machine): void {
    const removed = new AbortController()
    const member = { agent: this.#connect(machine, removed.signal), removed, isSilent: false }
    this.#members.set(machine.name, member)
    this.#follow(machine.name, member, (_, { event }) => {
      if ((event !== 'state' && event !== 'silent') || member.isSilent === (event === 'silent')) return
      member.isSilent = event === 'silent'
      this.#changed()
    })
    for (const listener of this.#listeners) this.#follow(machine.name, member, listener)
  }

  #follow(name: string, { agent, removed }: Member, listener: Listener): void {
    const unsubscribe = agent.subscribe((event) => listener(name, event))
    removed.signal.addEventListener('abort', unsubscribe)
  }

  #changed(): void {
    for (const listener of this.#changeListeners) listener()
  }

  /** Stops following the agents. */
  close(): void {
    for (const { removed } of this.#members.values()) removed.abort()
  }

  /** @throws Error for a machine that is not in the region */
  agent(name: string): HostAgent {
    const member = this.#members.get(name)
    if (member === undefined) throw new Error(`there is no host ${name}`)
    return member.agent
  }

  /** Whether its agent has stopped answering. What it ran may still be running. A machine that has left counts as silent. */
  isSilent(name: string): boolean {
    return this.#members.get(name)?.isSilent ?? true
  }

  /** Calls back with the events of all agents, also of machines that join later. Each begins with `state` or `silent`. */
  subscribe(listener: Listener): void {
    this.#listeners.push(listener)
    for (const [name, member] of this.#members) this.#follow(name, member, listener)
  }

  /** Calls back when a machine has joined, left or changed, or has become silent or answers again. */
  onChange(listener: () => void): void {
    this.#changeListeners.push(listener)
  }
}
