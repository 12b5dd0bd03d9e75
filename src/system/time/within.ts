/**
 * Waits for `work`, but for `ms` at most.
 * @param ref whether the wait keeps the process alive
 * @returns undefined when it takes longer; the work continues
 */
export async function within<T>(ms: number, work: Promise<T>, { ref = true } = {}): Promise<T | undefined> {
  const late = Promise.withResolvers<undefined>()
  const timer = setTimeout(() => late.resolve(undefined), ms)
  if (!ref) timer.unref()
  try {
    return await Promise.race([work, late.promise])
  } finally {
    clearTimeout(timer)
  }
}
