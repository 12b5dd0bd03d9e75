/** Finds the agent that an earlier holder of the home's lock has left running. */
import { isAlive, type ProcessIdentity } from '../../system/process/process-identity.ts'
import { agentFiles, type Home } from '../home/home.ts'
import { ProcessList } from './process-list.ts'
import { findListener } from './unlisted-process.ts'

/** An agent that ends only closes its connections. */
export const AGENT_STOP_MS_MAX = 3000

export async function findAgent(home: Home): Promise<ProcessIdentity | undefined> {
  const { process, socket } = agentFiles(home)
  return ProcessList.read(process).find(isAlive) ?? (await findListener(socket))
}
