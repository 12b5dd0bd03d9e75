/** The process of one check of the backup store. @see checkBackupStore */
import { openStore } from '../../backup/repository/store-location.ts'
import { connectToParent } from '../../ipc/child.ts'
import { messageOf } from '../../system/user-error.ts'
import type { StoreAccess } from '../interface/backup-operations.ts'
import { probeStore } from './store-probe.ts'

export interface CheckRequest {
  readonly location: string
  readonly id: string
}

async function check({ location, id }: CheckRequest): Promise<StoreAccess> {
  try {
    return { problem: null, regions: await probeStore(await openStore(location), id) }
  } catch (error) {
    return { problem: messageOf(error) }
  }
}

const send = connectToParent<CheckRequest, StoreAccess>((request) => {
  void check(request).then((access) => send(access, () => process.exit(0)))
})
