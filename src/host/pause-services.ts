/** The agent's part in pausing clusters. */
import { engineNamed } from '../engine/engines.ts'
import { runFolder } from '../instance/resources/instance-folder.ts'
import type { AgentMemory } from './agent-memory.ts'
import type { GatewayProcess } from './gateway-process.ts'
import { type Home, instanceFolder } from './home/home.ts'
import type { Handlers } from './interface/host-agent.ts'
import type { PauseOperations } from './interface/pause-operations.ts'
import { readMembership } from './peers/membership.ts'

/** A cluster that has just resumed has the processors for its first statements. */
const SPARE_AFTER_MS = 500

/**
 * Continues with the front ends that the last agent had.
 * @param prepareStart starts a spare instance unless there is one
 */
export function pauseOperations(
  home: Home,
  gateway: GatewayProcess,
  memory: AgentMemory,
  prepareStart: () => void,
): Handlers<keyof PauseOperations> {
  let spareTimer: NodeJS.Timeout | undefined
  gateway.setFrontEnds(memory.settings.frontEnds)
  return {
    configureFrontEnds: async ({ frontEnds }) => {
      const self = readMembership(home)?.self
      const own = frontEnds.filter(({ machine }) => machine === (self ?? machine)).map(({ settings }) => settings)
      // First, so that a gateway that is restarted never passes clients on after this one has confirmed a drain.
      memory.update({ frontEnds: own.map(({ credentials: _, ...settings }) => settings) })
      gateway.setFrontEnds(own)
      // A client will wait for the next start, so even a host that keeps no spare needs one.
      clearTimeout(spareTimer)
      if (own.some(({ mode }) => mode === 'holding')) spareTimer = setTimeout(prepareStart, SPARE_AFTER_MS).unref()
      return null
    },
    findPauseObstacles: async ({ name, engine, port, role }) => {
      const support = await engineNamed(engine).pauseSupport()
      return support.findObstacles(runFolder(instanceFolder(home, name)), port, role)
    },
  }
}
