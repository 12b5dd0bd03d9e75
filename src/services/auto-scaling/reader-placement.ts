/** Chooses the hosts for readers that auto scaling adds. Pure. */
import type { HostHeadroom } from '../../host/interface/host-headroom.ts'

export interface CandidateHost {
  readonly name: string
  /** The instances of the cluster that run there. */
  readonly instances: number
  readonly headroom: HostHeadroom | { readonly problem: string }
}

export interface ReaderPlacement {
  /** A host for each reader that fits. */
  readonly hosts: readonly string[]
  /** Why the other readers do not fit; undefined: all do. */
  readonly shortage: string | undefined
}

/** An instance uses at most this part of a host's memory, whatever its class. */
const MEMORY_SHARE = 1 / 2

/** @param added the readers that the host has got since it was measured */
function shortageOf({ name, headroom }: CandidateHost, added: number, classBytes: number): string | undefined {
  if ('problem' in headroom) return `${name} cannot be measured (${headroom.problem})`
  if (!headroom.hasIdleProcessor) return `${name} has no CPU time left`
  const readerBytes = Math.min(classBytes, headroom.memoryBytes * MEMORY_SHARE)
  return headroom.availableBytes < (added + 1) * readerBytes ? `${name} has no memory left` : undefined
}

/** Spreads readers over the hosts that have processor time and memory left. @param classBytes the memory of their class */
export function placeReaders(count: number, classBytes: number, candidates: readonly CandidateHost[]): ReaderPlacement {
  const hosts: string[] = []
  const addedTo = ({ name }: CandidateHost): number => hosts.filter((each) => each === name).length
  const shortage = (host: CandidateHost) => shortageOf(host, addedTo(host), classBytes)
  while (hosts.length < count) {
    const [best] = candidates
      .filter((host) => shortage(host) === undefined)
      .sort((a, b) => a.instances + addedTo(a) - (b.instances + addedTo(b)))
    if (best === undefined) return { hosts, shortage: candidates.map(shortage).join(', ') || 'no host is active' }
    hosts.push(best.name)
  }
  return { hosts, shortage: undefined }
}
