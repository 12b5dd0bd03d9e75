/**
 * The executions that recommendations repeat on clones. They contain data, so they are only in the memory of the agent, from which
 * the agent of the clone fetches them. The control plane only names them.
 */
import { CAPTURE_MS_MAX, type Execution, type WantedStatement } from '../../engine/interface/database-advisor.ts'
import type { CaptureAnswer, CaptureRequest } from '../../instance/messages/capture-messages.ts'
import { parseLine } from '../../ipc/control-socket.ts'
import { onLines } from '../../ipc/lines.ts'
import { connectLocally } from '../../ipc/local-stream.ts'

/** An analysis uses ten, and an open recommendation keeps its own from one analysis to the next. */
const HELD_FOR_INSTANCE_MAX = 50
/** A capture costs the instance some work, so a repeated analysis does without one. */
const RECENT_MS = 3_600_000
/** Supervisors of earlier versions do not answer. */
const ANSWER_MS_MAX = CAPTURE_MS_MAX + 10_000
/** More than the JSON of ten executions of the largest size. */
const LINE_CHARS_MAX = 16 << 20

export class HeldExecutions {
  /** Executions by the resource id of the instance, and the id of the statement. */
  readonly #held = new Map<string, Map<string, { readonly execution: Execution; readonly atMs: number }>>()

  get(id: string, statement: string): Execution | null {
    return this.#held.get(id)?.get(statement)?.execution ?? null
  }

  hasRecent(id: string, statement: string): boolean {
    return performance.now() - (this.#held.get(id)?.get(statement)?.atMs ?? Number.NEGATIVE_INFINITY) < RECENT_MS
  }

  /** @param execution null: an earlier one stays */
  hold(id: string, statement: string, execution: Execution | null): void {
    const kept = execution === null ? this.#held.get(id)?.get(statement) : { execution, atMs: performance.now() }
    if (kept === undefined) return
    const held = this.#held.getOrInsertComputed(id, () => new Map())
    held.delete(statement)
    held.set(statement, kept)
    if (held.size > HELD_FOR_INSTANCE_MAX) held.delete(held.keys().next().value ?? '')
  }

  /** Forgets the executions of all other instances. */
  keepOnly(ids: readonly string[]): void {
    for (const id of this.#held.keys()) if (!ids.includes(id)) this.#held.delete(id)
  }
}

/** Asks a supervisor to capture executions. @returns none if it does not answer @throws SystemError */
export function captureExecutions(
  socketPath: string,
  capture: readonly WantedStatement[],
): Promise<CaptureAnswer['executions']> {
  return new Promise((resolve) => {
    const socket = connectLocally(socketPath)
    const timer = setTimeout(() => socket.destroy(), ANSWER_MS_MAX)
    socket.on('error', () => socket.destroy())
    socket.once('close', () => {
      clearTimeout(timer)
      resolve([])
    })
    onLines(socket, LINE_CHARS_MAX, (line) => {
      // The other lines are reports.
      const { executions } = (parseLine(line) ?? {}) as Partial<CaptureAnswer>
      if (executions === undefined) return
      resolve(executions)
      socket.destroy()
    })
    socket.write(`${JSON.stringify({ capture } satisfies CaptureRequest)}\n`)
  })
}
