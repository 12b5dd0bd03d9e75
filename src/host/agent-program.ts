/** Runs the agent of this host and serves it on its socket. */

import { existsSync } from 'node:fs'
import { json } from 'node:stream/consumers'
import { offerAddedServers } from '../engine/interface/added-servers.ts'
import { hostTimeouts } from '../instance/failure-detection/host-stage.ts'
import { ignoreFullDisk, logWithTime } from '../system/log-line.ts'
import { saveCompiledCode } from '../system/process/compile-cache.ts'
import { onHeartbeat } from '../system/time/heartbeat.ts'
import type { AgentInput, AgentSettings } from './agent-settings.ts'
import { agentFiles, homeAt } from './home/home.ts'
import { keepLogsRotated } from './home/log-rotation.ts'
import { LocalAgent } from './local-agent.ts'
import { reapOrphans } from './processes/orphans.ts'
import { AgentServer } from './remote/agent-server.ts'

/** Resolves when the process should end. */
export async function runAgent({ home: root, mountingPrefix, ...settings }: AgentSettings): Promise<void> {
  const home = homeAt(root)
  const { socket, termFile } = agentFiles(home)
  const { isRestart } = (await json(process.stdin)) as AgentInput
  ignoreFullDisk()
  reapOrphans()
  offerAddedServers(root)
  const agent = new LocalAgent({
    ...{ home, memoryMib: undefined, ...settings },
    mounting: (command) => [...mountingPrefix, ...command] as [string, ...string[]],
  })
  // No manager may be there to show them.
  agent.subscribe((event) => event.event === 'notice' && logWithTime(event.text))
  await agent.adopt(isRestart)
  const silentAfterMs = (): number => hostTimeouts(root).requestLeaseMs
  const server = await AgentServer.listen(agent, { socket, termFile, silentAfterMs })
  saveCompiledCode()
  void keepLogsRotated(home)

  const ending = await new Promise<'signal' | 'home-deleted'>((resolve) => {
    process.on('SIGTERM', () => resolve('signal'))
    onHeartbeat(() => server.hasClients || existsSync(home.region) || resolve('home-deleted'))
  })
  // No command can find these processes any more.
  if (ending === 'home-deleted') await agent.request('stopHost', {})
  await server.close()
}
