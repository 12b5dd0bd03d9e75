/** Homes of regions that exist only for the tests of one process. */
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Home, homeAt } from '../host/home/home.ts'
import { endLeftovers } from '../host/processes/leftovers.ts'
import { lockHome } from '../region/home-lock.ts'

const PREFIX = 'borealis-test-'
/** The paths of sockets in a home are limited, and those of some temporary folders are long. */
const FOLDER_BYTES_MAX = 40
/** A home that was just created is not locked yet. */
const NEW_MS_MAX = 60_000

const parentFolder = (): string => (Buffer.byteLength(tmpdir()) > FOLDER_BYTES_MAX ? '/tmp' : tmpdir())

export function createTemporaryHome(): Home {
  const root = mkdtempSync(join(parentFolder(), PREFIX))
  // If root has started us, engines run as other users, and have to pass through.
  if (process.getuid?.() === 0) chmodSync(root, 0o711)
  return homeAt(root)
}

export const removeHome = ({ root }: Home): void => rmSync(root, { recursive: true, force: true, maxRetries: 3 })

/** Removes homes whose region was killed, with the processes that it has left running. */
export async function removeAbandonedHomes(): Promise<void> {
  const parent = parentFolder()
  for (const name of readdirSync(parent).filter((each) => each.startsWith(PREFIX))) {
    const home = homeAt(join(parent, name))
    try {
      const { uid, mtimeMs } = statSync(home.root)
      if (uid !== process.getuid?.() || Date.now() - mtimeMs < NEW_MS_MAX) continue
      if (existsSync(home.region)) {
        const lock = lockHome(home)
        try {
          await endLeftovers(home)
        } finally {
          lock.release()
        }
      }
      removeHome(home)
    } catch {
      // Its region runs, or another process removes it at the moment.
    }
  }
}
