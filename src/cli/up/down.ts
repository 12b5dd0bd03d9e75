/** `borealis down`: stops the region, or the processes that a killed region left running. */
import { existsSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import type { Home } from '../../host/home/home.ts'
import { ask, NotRunning, servingProcess } from '../../region/commands/control-socket.ts'
import { identify, isAlive } from '../../system/process/process-identity.ts'
import { print } from '../output/print.ts'

const POLL_MS = 20

async function stopRegion(home: Home): Promise<void> {
  const region = identify(servingProcess(home))
  await ask(home, 'down', {}, print)
  // A zombie counts as ended: in a container, its parent may never collect its exit status.
  while (region !== undefined && isAlive(region)) await pause(POLL_MS)
  print('stopped')
}

async function removeLeftovers(home: Home): Promise<void> {
  const [{ endLeftovers }, { lockHome }, { nameSettings, removePublishedNames }] = await Promise.all([
    import('../../host/processes/leftovers.ts'),
    import('../../region/home-lock.ts'),
    import('../../region/endpoints/region-names.ts'),
  ])
  const lock = lockHome(home)
  try {
    const left = await endLeftovers(home)
    await removePublishedNames(home, nameSettings())
    print(left > 0 ? 'stopped what a killed region had left running' : 'the region is not running')
  } finally {
    lock.release()
  }
}

export async function run(home: Home): Promise<void> {
  try {
    await stopRegion(home)
  } catch (error) {
    if (!(error instanceof NotRunning)) throw error
    if (existsSync(home.region)) await removeLeftovers(home)
    else print('the region is not running')
  }
}
