/** Gives up root, and keeps the one capability that a proxy needs. */
import { libc, libcFailure, NativeBytes } from '../system/libc.ts'
import type { Account } from '../system/process/account.ts'

const PR_SET_KEEPCAPS = 8
const CAPABILITY_VERSION_3 = 0x2008_0522
/** CAP_NET_RAW, for connecting to the server from a client's address (`ipc/dial.ts`). */
const KEPT = 1 << 13

/** Does nothing for another user than root. @throws Error unless the process is unprivileged afterwards */
export function dropRoot(account: Account | undefined): void {
  if (process.getuid?.() !== 0) return
  if (!account?.uid || !account.gid) throw new Error('a proxy must not run as root')
  // Only this thread keeps its permitted capabilities through the change of the user.
  if (libc.prctl(PR_SET_KEEPCAPS, 1n) !== 0) throw libcFailure('prctl')
  process.setgroups?.([])
  process.setgid?.(account.gid)
  process.setuid?.(account.uid)
  // A version and a thread, then the effective, permitted and inheritable sets in two halves.
  const [header, sets] = [new NativeBytes(8), new NativeBytes(24)]
  header.view.setUint32(0, CAPABILITY_VERSION_3, true)
  // A container may not have given root the capability.
  for (const kept of [KEPT, 0]) {
    new Uint32Array(sets.bytes.buffer).set([kept, kept])
    if (libc.capset(header.address, sets.address) === 0) return
  }
  throw libcFailure('capset')
}
