// e2e: release
/** An import follows later sources, into the other versions that can follow. */
import { describeImportFollowing } from './import-following.ts'

describeImportFollowing(12, '18')
describeImportFollowing(14, '16')
describeImportFollowing(18, '18')
