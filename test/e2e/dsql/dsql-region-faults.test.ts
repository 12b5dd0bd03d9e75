// e2e: if-time, alone
/** One partition and one loss of each region, a reseed, and the replacement of a peer. */
import { describeRegionFaults } from './region-faults.ts'

describeRegionFaults('short')
