/** `borealis backtrack`: rewinds a cluster in place, or brings it forward again. */

import { parseHistoryPoint, unixTimeHint } from '../../cluster/volumes/history-point.ts'
import type { Home } from '../../host/home/home.ts'
import { ask } from '../../region/commands/control-socket.ts'
import type { definition } from '../definitions/backtrack.ts'
import { COMMAND } from '../output/command-name.ts'
import { printDetachment } from '../output/detachment.ts'
import { print } from '../output/print.ts'
import type { Input } from '../usage/definition.ts'

export async function run(home: Home, { positionals: [name, text] }: Input<typeof definition>): Promise<void> {
  const to = parseHistoryPoint(text)
  const { undoMs, isRunning } = await ask(home, 'backtrack', { name, to }, print)
  const point = 'lsn' in to ? `at LSN ${to.lsn}${unixTimeHint(to.lsn)}` : `of ${new Date(to.timeMs).toISOString()}`
  print(`cluster ${name} ${isRunning ? 'has' : 'will start with'} its data ${point}`)
  await printDetachment(home, name)
  print(`to undo this: ${COMMAND} backtrack ${name} ${new Date(undoMs).toISOString()}`)
}
