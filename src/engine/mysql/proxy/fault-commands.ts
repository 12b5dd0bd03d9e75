/** Faults that users inject by SQL. The supervisor crashes the instance, and the region causes all others. */
import type { RequestedFault } from '../../interface/fault-request.ts'
import { accessDenied, errorPacket } from './client-protocol.ts'
import type { RegionCalls } from './region-calls.ts'
import type { SessionCommands } from './session-commands.ts'

const FAILED = 1105
/** An answer without rows, in a session that commits each statement. */
const DONE = Buffer.from([0, 0, 0, 2, 0, 0, 0])

/** Injects a fault. Only the master user and users who may call all routines may do so. */
export async function injectFault(
  session: SessionCommands,
  fault: RequestedFault,
  region: RegionCalls,
): Promise<Buffer> {
  const { error } = await session.run('DO mysql.aurora_fault_injection()')
  if (error !== undefined) return accessDenied('the rights of the master user')
  try {
    await region.cause(fault)
    return DONE
  } catch (cause) {
    return errorPacket(FAILED, 'HY000', cause instanceof Error ? cause.message : String(cause))
  }
}
