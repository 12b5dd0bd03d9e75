/** `borealis status`: shows clusters, instances, storage nodes and endpoints. */
import type { Home } from '../../host/home/home.ts'
import { ask } from '../../region/commands/control-socket.ts'
import type { definition } from '../definitions/status.ts'
import { print } from '../output/print.ts'
import type { Input } from '../usage/definition.ts'
import { statusText } from './status-text.ts'

export async function run(home: Home, { values: { json } }: Input<typeof definition>): Promise<void> {
  const status = await ask(home, 'status', {})
  print(json ? JSON.stringify(status, undefined, 2) : statusText(status))
}
