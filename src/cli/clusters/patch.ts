/** `borealis patch`: moves a running cluster to updated code. */
import { existsSync } from 'node:fs'
import type { Home } from '../../host/home/home.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/patch.ts'
import { print } from '../output/print.ts'
import type { Input } from '../usage/definition.ts'

export async function run(home: Home, { positionals: [name] }: Input<typeof definition>): Promise<void> {
  // Regions of earlier versions have their sockets elsewhere, where updated code cannot reach the storage.
  if (existsSync(home.socket) && !existsSync(home.sockets))
    throw new UserError('the region runs an earlier version: stop it with borealis down, and start it again')
  const pauseMs = await ask(home, 'patch', { name }, print)
  print(`cluster ${name} runs the current code; its clients waited for at most ${Math.ceil(pauseMs)} ms`)
}
