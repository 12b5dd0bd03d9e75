/** Tells users which subscriptions or external sources were stopped in a cluster that has got copied or earlier data. */
import { setTimeout as pause } from 'node:timers/promises'
import type { Home } from '../../host/home/home.ts'
import { eventText } from '../../records/events/event-catalog.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { print } from './print.ts'

/** The control plane records the result when the writer reports it. A writer of an earlier version never does. */
const CHECKS_MAX = 30
const CHECK_MS = 100

export async function printDetachment(home: Home, name: string): Promise<void> {
  for (let checks = 1; ; checks++) {
    const { clusters, instances } = await ask(home, 'status', {})
    const { detachment } = clusters.find((each) => each.name === name) ?? {}
    if (detachment === undefined) return
    if (detachment.state === 'done')
      return print(`warning: ${eventText('replicationDetached', { stopped: detachment.stopped.join(', ') })}`)
    const hasWriter = instances.some((each) => each.cluster === name && each.role === 'writer' && each.pid !== null)
    if (!hasWriter || checks === CHECKS_MAX)
      return print(`any replication into ${name} will be stopped when its writer starts, with an event`)
    await pause(CHECK_MS)
  }
}
