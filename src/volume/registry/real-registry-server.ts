/**
 * Serves the registry on a Unix socket to other processes of the region's user: lines of JSON, each a request or its answer.
 * Several processes can serve the same SQLite file, as each change is a transaction of its own.
 */
import type { Socket } from 'node:net'
import { sendLine, serveLines } from '../../ipc/control-socket.ts'
import { VolumeError } from '../../protocol/errors.ts'
import type { Cell, CellChanges, Registry } from './registry.ts'

export type RegistryRequest =
  | { readonly do: 'get'; readonly key: string }
  | { readonly do: 'cas'; readonly key: string; readonly expected: number; readonly value: string | null }
  | { readonly do: 'list'; readonly prefix: string }
  | { readonly do: 'changes'; readonly prefix: string; readonly after: number }

type Result = Cell | null | boolean | readonly string[] | CellChanges

/** The `answer` of `get` is null for a cell that does not exist. */
export type RegistryAnswer =
  | { readonly id: number; readonly answer: Result }
  | { readonly id: number; readonly error: { readonly code: string; readonly message: string } }

/** The record of a volume has a few KiB; one with all the pins that it may have, a few hundred. */
export const LINE_CHARS_MAX = 4 << 20
/** A region has up to a few hundred instances, with a connection each. Beyond that, the oldest is closed: clients reconnect. */
const CLIENTS_MAX = 512

async function carryOut(registry: Registry, request: RegistryRequest): Promise<Result> {
  switch (request.do) {
    case 'get':
      return (await registry.get(request.key)) ?? null
    case 'cas':
      return registry.cas(request.key, request.expected, request.value)
    case 'list':
      return registry.list(request.prefix)
    case 'changes':
      return registry.changes(request.prefix, request.after)
    default:
      throw new VolumeError('BadRequest', 'a request to the registry must be get, cas, list or changes')
  }
}

export interface RegistryServer {
  /** Opens the registry, so that the first request does not wait for it. */
  open(): Promise<void>
  close(): Promise<void>
}

/**
 * @param open called with the first request, or by `RegistryServer.open`
 * @throws SystemError `Unreachable` when another process listens there
 */
export async function serveRegistry(path: string, open: () => Promise<Registry>): Promise<RegistryServer> {
  let registry: Promise<Registry> | undefined
  const opened = (): Promise<Registry> => {
    registry ??= open().catch((error: unknown) => {
      // The next request tries it again.
      registry = undefined
      throw error
    })
    return registry
  }

  const answer = async (client: Socket, line: string): Promise<void> => {
    const { id, ...request } = JSON.parse(line) as RegistryRequest & { readonly id: number }
    let message: RegistryAnswer
    try {
      message = { id, answer: await carryOut(await opened(), request) }
    } catch (error) {
      const code = error instanceof VolumeError ? error.code : 'Unreachable'
      message = { id, error: { code, message: error instanceof Error ? error.message : String(error) } }
    }
    sendLine(client, message)
  }

  const limits = { lineCharsMax: LINE_CHARS_MAX, clientsMax: CLIENTS_MAX }
  const { server, clients } = await serveLines(path, limits, (client) => (line) => {
    answer(client, line).catch(() => client.destroy())
  })
  return {
    open: async () => {
      // A request reports the error.
      await opened().catch(() => {})
    },
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve))
      for (const client of clients) client.destroy()
      await closed
    },
  }
}
