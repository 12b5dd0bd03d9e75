// e2e: if-time
/** An import follows the oldest source that it supports. */
import { describeImportFollowing } from './import-following.ts'

describeImportFollowing(11, '17')
