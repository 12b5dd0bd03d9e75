/** Runs the API with an in-memory control plane: `server-main.ts CLUSTERS INSTANCES`. */

import { DEFAULT_ENGINE } from '../../src/engine/engines.ts'
import { defaultClusterSettings, defaultInstanceSettings } from '../../src/records/settings/defaults.ts'
import { startApi } from '../../test/api-server.ts'

const [clusters = 0, instances = 0] = process.argv.slice(2).map(Number)
const api = await startApi({ settleMs: 1 })
const { plane } = api

const ENGINE = { engine: DEFAULT_ENGINE.name, engineVersion: DEFAULT_ENGINE.versions.select().name }
for (let i = 0; i < clusters; i++) {
  plane.createCluster({
    name: `cluster-${i}`,
    ...ENGINE,
    masterUser: 'postgres',
    masterPassword: 'correct-horse',
    databaseName: null,
    zones: null,
    settings: defaultClusterSettings(ENGINE, 5432),
    storageKey: null,
  })
}
for (let i = 0; i < instances; i++) {
  const settings = defaultInstanceSettings(ENGINE)
  plane.createInstance({ name: `instance-${i}`, cluster: `cluster-${i % clusters}`, zone: null, settings })
}

process.on('message', () => process.send?.({ cpuMicros: cpuMicros() }))
process.on('disconnect', () => process.exit())

function cpuMicros(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

process.send?.({ endpoint: api.endpoint, region: plane.region, credentials: api.credentials })
