/**
 * Ends processes of the first release that are still running. Their sockets are elsewhere (storage nodes on TCP ports,
 * instances in their folders), so current processes cannot communicate with them.
 */
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { isAlive } from '../../system/process/process-identity.ts'
import { type Home, instanceFolder } from '../home/home.ts'
import { endLeftovers } from './leftovers.ts'
import { ProcessList } from './process-list.ts'
import { endListener } from './unlisted-process.ts'

const INSTANCE_MS_MAX = 40_000

/** The caller holds the lock of the home. @returns how many processes it ended */
export async function endIncompatibleProcesses(home: Home): Promise<number> {
  const instances = existsSync(home.instances) ? readdirSync(home.instances) : []
  const sockets = instances.map((name) => join(instanceFolder(home, name), 'control.sock')).filter(existsSync)
  const hasNodeSockets = readdirSync(home.sockets).some((name) => name.includes(':'))
  const isIncompatible = ProcessList.read(home.state).some(
    (each) => each.kind === 'zone' && !hasNodeSockets && isAlive(each),
  )
  let count = 0
  for (const socket of sockets) {
    count += await endListener(socket, INSTANCE_MS_MAX)
    rmSync(socket, { force: true })
  }
  return isIncompatible ? count + (await endLeftovers(home)) : count
}
