import { Network } from '../hosts/network.ts'

/**
 * Moves this thread to a new network namespace until the result is disposed of. The ports that a home has stored are free there,
 * but nothing can be downloaded.
 */
export async function enterOwnNetwork(): Promise<AsyncDisposableStack> {
  const stack = new AsyncDisposableStack()
  const network = stack.adopt(await Network.create(1), (created) => created.close())
  stack.use(network.host(1).namespace.visit())
  return stack
}
