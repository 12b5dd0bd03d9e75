/** Makes the recovery of an engine last as long as a test needs, by stopping the process that replays its log. */
import { childrenOf, signal, titleOf } from '../../../src/system/process/processes.ts'
import { pause } from '../harness/waiting.ts'

const WAIT_MS_MAX = 30_000

/**
 * Stops the replay as soon as there is one; a short recovery ends quickly.
 *
 * @param enginePid the postmaster, if it is known
 * @param isOver whether the recovery has ended without being noticed
 */
export async function freezeRecovery(
  enginePid: () => number | undefined,
  isOver = () => false,
): Promise<Disposable & { readonly pid: number }> {
  for (const end = performance.now() + WAIT_MS_MAX; performance.now() < end && !isOver(); await pause(1)) {
    const engine = enginePid()
    const children = engine === undefined ? [] : childrenOf(engine)
    const named = (name: string): number | undefined => children.find((child) => titleOf(child).includes(`: ${name}`))
    const pid = named('startup')
    // PostgreSQL 14 only has this process while it replays.
    if (pid === undefined || named('checkpointer') === undefined) continue
    signal(pid, 'SIGSTOP')
    return { pid, [Symbol.dispose]: () => void signal(pid, 'SIGCONT') }
  }
  throw new Error('no engine is recovering')
}
