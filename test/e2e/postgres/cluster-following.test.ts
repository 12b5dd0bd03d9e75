// e2e: if-time
/** A clone follows its original. The newest version applies changes as the tables' owners. */
import { describeClusterFollowing } from './cluster-following.ts'

describeClusterFollowing('18')
