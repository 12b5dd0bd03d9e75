/** Runs the API of a region on fake hosts: `server-main.ts CLUSTERS INSTANCES`. */

import { startApi } from '../../test/support/api/api-server.ts'

const [clusters = 0, instances = 0] = process.argv.slice(2).map(Number)
const api = await startApi({ writesData: false })
const { plane, fake } = api

for (let i = 0; i < clusters; i++) fake.createCluster(`cluster-${i}`, 0)
for (let i = 0; i < instances; i++) fake.createInstance(`cluster-${i % clusters}`, `instance-${i}`)
await fake.settled()

process.on('message', () => process.send?.({ cpuMicros: cpuMicros() }))
process.on('disconnect', () => process.exit())

function cpuMicros(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

process.send?.({ endpoint: api.endpoint, region: plane.region, credentials: api.credentials })
