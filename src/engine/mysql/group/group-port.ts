/** Chooses the port on which a member gets the messages of its group. It is another one at each start. */
import { randomInt } from 'node:crypto'
import { createServer } from 'node:net'
import { EngineError } from '../../interface/engine-error.ts'
import { GROUP_HOST } from './group-settings.ts'

/** The range is below the ports that Linux gives to connections, one of which could take it before the server listens. */
const PORTS = [20_000, 30_000] as const
const ATTEMPTS_MAX = 100

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen({ host: GROUP_HOST, port, exclusive: true }, () => server.close(() => resolve(true)))
  })

/** @throws EngineError `StartFailed` */
export async function chooseGroupPort(): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const port = randomInt(...PORTS)
    if (await isFree(port)) return port
  }
  throw new EngineError('StartFailed', `no free port was found on ${GROUP_HOST} from ${PORTS[0]} to ${PORTS[1] - 1}`)
}
