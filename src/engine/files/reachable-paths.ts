import { type Account, closedFolders } from '../../system/process/account.ts'
import { EngineError } from '../interface/engine-error.ts'

/** @throws EngineError `MachineNotReady` if the account cannot pass through a folder above one of the paths */
export async function checkReachable(paths: readonly string[], account: Account | undefined): Promise<void> {
  for (const path of paths) {
    const [folder] = await closedFolders(path, account)
    if (folder === undefined) continue
    const problem = `the engine runs as user ${account?.uid}, which has no access to ${folder}`
    throw new EngineError('MachineNotReady', `${problem}: allow it (chmod o+x), or choose another BOREALIS_HOME`)
  }
}
