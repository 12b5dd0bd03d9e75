/** Applies the host's network table to the connections of an engine or a program, and logs refusals. */
import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import type { ConnectPolicy } from '../ipc/broker/broker.ts'
import { NOT_TRACEABLE } from '../ipc/broker/caller.ts'
import { describeLocalAddress, type LocalAddress, type SocketAddress } from '../ipc/broker/socket-address.ts'
import { readOrUndefined } from '../system/process/processes.ts'
import { messageOf } from '../system/user-error.ts'
import { destinationOf, formatAddress } from './addresses.ts'
import { decide } from './decision.ts'
import { observeTarget } from './observe-target.ts'
import { RefusalLog } from './refusal-log.ts'
import type { Decision, NetworkTable, Source, Target } from './table.ts'
import { TableReader } from './table-file.ts'

export interface TablePolicyOptions {
  /** The root of the home. */
  readonly home: string
  readonly source: Source
  /** The source's name in the log. */
  readonly name: string
  readonly log: (line: string) => void
  readonly allowsLocal: (address: LocalAddress) => boolean
  /** Whether the source may reach a target although the table refuses it. */
  readonly isExempt: (target: Target, refusal: Decision) => boolean
}

type Refusal = Pick<Decision, 'target' | 'reason' | 'isAlwaysEnforced'>

const DNS_PORT = 53

/** Long DNS responses need TCP. As on AWS, security groups do not filter the resolver. */
function isResolver({ address, port }: Target): boolean {
  if (port !== DNS_PORT) return false
  const configuration = readOrUndefined(() => readFileSync('/etc/resolv.conf', 'utf8')) ?? ''
  const servers = configuration.match(/(?<=^nameserver[ \t]+)[\da-f.:]+/gim) ?? ['127.0.0.1']
  return servers.some((server) => isIP(server) !== 0 && destinationOf(server) === address)
}

export class TablePolicy implements ConnectPolicy {
  readonly #options: TablePolicyOptions
  readonly #tables: TableReader
  readonly #log: RefusalLog
  /** Whether a connection has proceeded unchecked. */
  hasMissedCalls = false

  constructor(options: TablePolicyOptions) {
    this.#options = options
    this.#tables = new TableReader(options.home)
    this.#log = new RefusalLog(options.log)
  }

  allows(to: SocketAddress): boolean {
    const table = this.#tables.current()
    const refusal = table && this.#findRefusal(table, to)
    if (refusal === undefined) return true
    const isEnforced = table?.mode === 'enforce' || refusal.isAlwaysEnforced === true
    const verb = isEnforced ? 'refused' : 'would refuse'
    this.#log.add(`${verb} a connection from ${this.#options.name} to ${refusal.target}: ${refusal.reason}`)
    return !isEnforced
  }

  #findRefusal(table: NetworkTable, to: SocketAddress): Refusal | undefined {
    const { source, allowsLocal, isExempt } = this.#options
    if (to.kind !== 'ip')
      return allowsLocal(to)
        ? undefined
        : { target: describeLocalAddress(to), reason: 'it is not one of its own sockets' }
    try {
      const target = observeTarget(to.address, to.port)
      const decision = decide(table, source, target)
      return decision.isAllowed || isResolver(target) || isExempt(target, decision) ? undefined : decision
    } catch (error) {
      return { target: formatAddress(to.address, to.port), reason: `it cannot be checked: ${messageOf(error)}` }
    }
  }

  onUntraceable(): void {
    this.hasMissedCalls = true
    this.#log.add(`a connection from ${this.#options.name} was not checked: ${NOT_TRACEABLE}`)
  }

  onError(error: unknown): void {
    this.#log.add(`refused a connection from ${this.#options.name} to an unreadable address: ${messageOf(error)}`)
  }
}
