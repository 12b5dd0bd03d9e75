/**
 * The control socket of a zone's process: reports its nodes and their injected faults, and accepts commands. Faults are kept in
 * a file, so that a process that was ended by a fault has it again after a restart, until it expires.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { type ControlServer, serveControl } from '../../ipc/control-socket.ts'
import { VolumeError } from '../../protocol/errors.ts'
import type { NodeId } from '../../protocol/lsn.ts'
import { type KeyBoard, type KeyTable, parseKeyTable } from './key-board.ts'
import { type FaultBoard, type NodeFault, parseFault } from './node-faults.ts'

export type ZoneCommand =
  /** @param node null: all nodes of the zone */
  | { readonly do: 'fault'; readonly node: string | null; readonly fault: NodeFault }
  | { readonly do: 'heal'; readonly node: string | null }
  /** Replaces the data keys of encrypted volumes. */
  | { readonly do: 'keys'; readonly keys: KeyTable }
  /** Ends the thread without a clean shutdown, and so all nodes of the zone. */
  | { readonly do: 'crash'; readonly node: string }
  | { readonly do: 'stop' }

export type FaultOfNode = NodeFault & { readonly node: string }

/** Sent to each new client, and to all clients when faults change. */
export interface ZoneReport {
  readonly pid: number
  readonly zone: string
  readonly nodes: readonly { readonly node: string; readonly address: string; readonly incarnation: string }[]
  readonly faults: readonly FaultOfNode[]
}

/** The parts of a zone that commands use. */
export interface ZoneActions {
  report(): Omit<ZoneReport, 'faults'>
  readonly keys: KeyBoard
  crash(node: string): void
  stop(): void
  readonly complain: (line: string) => void
}

/** Fault boards by the name of the node. */
export type Boards = ReadonlyMap<NodeId, FaultBoard>

const faultsOf = (boards: Boards): FaultOfNode[] =>
  [...boards].flatMap(([node, board]) => board.current(Date.now()).map((fault) => ({ node, ...fault })))

/** Restores the faults of the nodes before they start. */
export function loadFaults(path: string, boards: Boards): void {
  if (!existsSync(path)) return
  for (const fault of JSON.parse(readFileSync(path, 'utf8')) as FaultOfNode[])
    boards.get(fault.node as NodeId)?.set(parseFault(fault))
}

function saveFaults(path: string, boards: Boards): void {
  writeFileSync(`${path}.new`, JSON.stringify(faultsOf(boards)))
  renameSync(`${path}.new`, path)
}

/** @param faultsPath file that keeps the faults; undefined: they end with the process */
export async function serveZone(
  path: string,
  faultsPath: string | undefined,
  boards: Boards,
  inside: ZoneActions,
): Promise<ControlServer> {
  const report = (): ZoneReport => ({ ...inside.report(), faults: faultsOf(boards) })
  const some = (node: string | null): FaultBoard[] => {
    if (node === null) return [...boards.values()]
    const board = boards.get(node as NodeId)
    if (board === undefined) throw new VolumeError('BadRequest', `this zone has no node ${node}`)
    return [board]
  }
  const changed = (): void => {
    if (faultsPath !== undefined) saveFaults(faultsPath, boards)
    control.broadcast(report())
  }
  const obey = (command: ZoneCommand): void => {
    switch (command.do) {
      case 'stop':
        inside.stop()
        break
      case 'crash':
        if (some(command.node).length > 0) inside.crash(command.node)
        break
      case 'fault': {
        const fault = parseFault(command.fault)
        for (const board of some(command.node)) board.set(fault)
        changed()
        break
      }
      case 'heal':
        for (const board of some(command.node)) board.heal()
        changed()
        break
      case 'keys':
        inside.keys.set(parseKeyTable(command.keys))
        control.broadcast(report())
        break
      default:
        throw new VolumeError('BadRequest', 'the command must be fault, heal, keys, crash or stop')
    }
  }
  const onMessage = (message: unknown): void => {
    try {
      if (typeof message === 'object' && message !== null) obey(message as ZoneCommand)
    } catch (error) {
      inside.complain(`control: ${error instanceof Error ? error.message : error}`)
    }
  }
  const control = await serveControl(path, onMessage, report)
  return control
}
