/** Faults that users inject by SQL. The supervisor crashes the instance, and the region causes all others. */
import type { RequestedFault } from '../../interface/fault-request.ts'
import { errorPayload, OK_PAYLOAD } from '../wire/messages.ts'
import type { RegionCalls } from './region-calls.ts'
import type { SessionCommands } from './session-commands.ts'
import { accessDenied } from './statement-errors.ts'

const FAILED = 1105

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
    return OK_PAYLOAD
  } catch (cause) {
    return errorPayload(FAILED, 'HY000', cause instanceof Error ? cause.message : String(cause))
  }
}
