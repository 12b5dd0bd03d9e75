// e2e: release
/** A clone follows its original in the earlier versions. Up to 15, a superuser applies the changes. */
import { INSTALLABLE_MAJORS } from '../../support/engines/postgres-instance.ts'
import { describeClusterFollowing } from './cluster-following.ts'

for (const major of INSTALLABLE_MAJORS.filter((each) => each < 18)) describeClusterFollowing(`${major}`)
