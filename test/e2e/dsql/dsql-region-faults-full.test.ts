// e2e: release, alone
/** Three partitions and three losses of each region, reseeds with crashes, and the replacement of a peer and of the witness. */
import { describeRegionFaults } from './region-faults.ts'

describeRegionFaults('full')
