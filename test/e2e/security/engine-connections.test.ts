// e2e: always
import { describe } from 'node:test'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'
import { testEngineConnections } from './engine-connections.ts'

describe("an engine's connections", { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  withSharedRegion((shared) => {
    home = shared
  })
  testEngineConnections(() => home)
})
