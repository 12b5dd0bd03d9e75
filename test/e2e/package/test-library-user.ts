/**
 * A test process of another project, which uses the test library: it starts a cluster, prints its URL and storage, and then does
 * what each line of its input says: `snapshot`, `reset`, `resets` (two at once) or `stop`. It prints the command when that is
 * done.
 */
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { startClusterWith } from '../../../src/testing/test-cluster.ts'

const cluster = await startClusterWith(join(import.meta.dirname, '../../../src/testing/region-main.ts'))
console.log(cluster.url, cluster.storage)
const commands: Readonly<Record<string, () => Promise<unknown>>> = {
  snapshot: () => cluster.snapshot(),
  reset: () => cluster.reset(),
  resets: () => Promise.all([cluster.reset(), cluster.reset()]),
}
for await (const line of createInterface({ input: process.stdin })) {
  if (line === 'stop') break
  await commands[line]?.()
  console.log(line)
}
await cluster.stop()
// Its input is still open.
process.stdin.destroy()
