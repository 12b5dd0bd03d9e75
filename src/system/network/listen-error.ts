import { once } from 'node:events'
import { createServer } from 'node:net'

/** @param port 0: any @returns the code of the error with which listening fails */
export async function listenError(address: string, port: number): Promise<string | undefined> {
  const server = createServer()
  try {
    await once(server.listen({ host: address, port, exclusive: true }), 'listening')
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? String(error)
  }
  await once(server.close(), 'close')
  return undefined
}
