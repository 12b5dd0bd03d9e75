/** `borealis up --listen`: the writer of a cluster at an address that clients on other machines can reach. */

import { admits, RefusalLog } from '../../gateway/admission.ts'
import { Forwarder, type ForwarderOptions } from '../../gateway/forwarder.ts'
import { formatSocketAddress, type SocketAddress } from '../../gateway/socket-address.ts'
import { keptRequest } from '../../host/clients/kept-requests.ts'
import type { Home } from '../../host/home/home.ts'
import type { ListenTarget } from '../../host/interface/client-operations.ts'
import { readRoutes } from '../../host/peers/routes.ts'
import { DEMO, listenTarget } from '../../region/endpoints/listen-target.ts'
import type { Region } from '../../region/region.ts'
import { messageOf, UserError } from '../../system/user-error.ts'

type Say = (line: string) => void

const ALL_ADDRESSES = ['0.0.0.0', '::']

/**
 * @param findTarget called for each connection
 * @param portUser what uses the port at the addresses of instances, which rules out listening at all addresses
 * @throws UserError when the address cannot be used
 */
async function forward(
  listen: SocketAddress,
  findTarget: () => ListenTarget | null,
  portUser: string | undefined,
  say: Say,
  options?: ForwarderOptions,
): Promise<Forwarder> {
  const refusals = new RefusalLog(say)
  const forwarder = new Forwarder((client) => {
    const target = findTarget()
    if (target === null || admits(target, client)) return target?.writer
    refusals.add(`cluster ${DEMO}`, client)
    return undefined
  }, options)
  try {
    if (portUser !== undefined && ALL_ADDRESSES.includes(listen.address))
      throw new UserError(`${portUser} uses port ${listen.port} at its own addresses`)
    await forwarder.listen(listen)
    return forwarder
  } catch (cause) {
    const problem = `--listen ${formatSocketAddress(listen)} is not possible: ${messageOf(cause)}`
    throw new UserError(`${problem}; choose another address or port`, { cause })
  }
}

/**
 * Forwards connections to the writer on a single machine; after a failover, new ones go to the new writer.
 * @throws UserError when the address cannot be used, after it has stopped the region
 */
export async function forwardToWriter(region: Region, listen: SocketAddress, say: Say): Promise<Forwarder> {
  const user = region.store.clusters().find(({ settings }) => settings.port === listen.port)
  try {
    return await forward(listen, () => listenTarget(region), user && `cluster ${user.name}`, say)
  } catch (error) {
    await region.stop()
    throw error
  }
}

/**
 * Forwards connections on a host of a region with several, to the writer that a manager has named last.
 * @throws UserError when the address cannot be used
 */
export function forwardFromHost(home: Home, listen: SocketAddress, say: Say): Promise<Forwarder> {
  const isUsed = readRoutes(home).instances.some(({ ports }) => ports.includes(listen.port))
  const findTarget = (): ListenTarget | null => keptRequest(home, 'setListenTarget')?.target ?? null
  return forward(listen, findTarget, isUsed ? 'a cluster' : undefined, say, { showsClients: true })
}
