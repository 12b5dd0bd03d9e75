/** Records the traffic between drivers and a real MySQL server, which the tests of the codec and of the proxy replay. */
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { type AddressInfo, connect, createServer } from 'node:net'
import { zstdCompressSync } from 'node:zlib'
import { MysqlInstance } from '../test/support/engines/mysql-instance.ts'
import { type Recordings, TRAFFIC_FILE } from '../test/support/engines/mysql-recordings.ts'
import {
  DRIVER_SESSIONS,
  PIPELINE_CAPABILITIES,
  sendPipeline,
  type Target,
  TRAFFIC_PARAMETERS,
  TRAFFIC_SETUP,
} from '../test/support/engines/mysql-traffic.ts'

await using mysql = await MysqlInstance.running(TRAFFIC_PARAMETERS)
await mysql.run(TRAFFIC_SETUP)

async function record(run: (target: Target) => Promise<unknown>): Promise<string[]> {
  const turns = ['']
  const closed = Promise.withResolvers<unknown>()
  const tap = createServer({ noDelay: true }, (client) => {
    const server = connect({ ...mysql.address, noDelay: true })
    for (const [side, from, to] of [[0, server, client] as const, [1, client, server] as const]) {
      from.on('error', () => {}).pipe(to)
      from.on('data', (bytes: Buffer) => {
        if ((turns.length - 1) % 2 !== side) turns.push('')
        turns[turns.length - 1] += bytes.toString('latin1')
      })
    }
    server.once('close', closed.resolve)
  })
  await once(tap.listen(0, '127.0.0.1'), 'listening')
  await run({ mysql, host: '127.0.0.1', port: (tap.address() as AddressInfo).port, hasTls: false })
  await closed.promise
  tap.close()
  return turns
}

const recordings: Recordings = {}
for (const [name, run] of Object.entries(DRIVER_SESSIONS)) recordings[name] = await record(run)
for (const [name, capabilities] of Object.entries(PIPELINE_CAPABILITIES))
  recordings[name] = await record((target) => sendPipeline(target, capabilities))
await writeFile(TRAFFIC_FILE, zstdCompressSync(JSON.stringify(recordings)))
