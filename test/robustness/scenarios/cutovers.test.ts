// e2e: always
/** The short form of `job-kills.test.ts`: the region is killed just before and after the decision of each cutover. */
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { PG_DRIVER } from '../../support/pool/pooled-drivers.ts'
import { atFailpoints, delayReplication, killRegion } from '../faults/failpoints.ts'
import { runScenario } from '../run.ts'
import { OneHost } from '../topologies/one-host.ts'
import { blueGreen } from '../workloads/blue-green.ts'
import { importCutover } from '../workloads/import.ts'

runScenario('an import', {
  skip: whyNoMount(),
  topology: OneHost.create,
  workloads: { import: importCutover('postgres') },
  faults: [atFailpoints('the region is killed', ['import:before:opening', 'import:after:opening'], killRegion)],
})

runScenario('a switchover', {
  skip: whyNoMount(),
  topology: OneHost.create,
  workloads: { blueGreen: blueGreen(PG_DRIVER) },
  faults: [
    atFailpoints('green lags when the pause begins', ['deployment:before:closing'], delayReplication),
    atFailpoints('the region is killed', ['deployment:before:opening', 'deployment:after:opening'], killRegion),
  ],
})
