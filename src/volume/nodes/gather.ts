/** Sends a request to several nodes in parallel, and continues when enough of them have answered. */
import { VolumeError } from '../../protocol/errors.ts'

/**
 * Calls `ask` for every key. Resolves when `enough` returns true, or when all requests have ended. Later answers are
 * ignored.
 * @param enough called after each answer, with all answers received
 * @param recheck `enough` is also called when this resolves
 */
export function gather<K, V>(
  keys: readonly K[],
  ask: (key: K) => Promise<V>,
  enough: (answers: ReadonlyMap<K, V>) => boolean,
  recheck?: Promise<unknown>,
): Promise<{ readonly answers: ReadonlyMap<K, V>; readonly errors: readonly VolumeError[] }> {
  return new Promise((resolve, reject) => {
    const answers = new Map<K, V>()
    const errors: VolumeError[] = []
    let left = keys.length
    const conclude = (): void => {
      if (left === 0 || enough(answers)) resolve({ answers: new Map(answers), errors: [...errors] })
    }
    if (keys.length === 0) conclude()
    void recheck?.then(conclude)
    for (const key of keys) {
      ask(key).then(
        (value) => {
          left--
          answers.set(key, value)
          conclude()
        },
        (error: unknown) => {
          left--
          if (error instanceof VolumeError) errors.push(error)
          else reject(error instanceof Error ? error : new Error(String(error)))
          conclude()
        },
      )
    }
  })
}
