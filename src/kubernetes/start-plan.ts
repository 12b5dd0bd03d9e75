/** Decides what a pod does with its disk. A second region behind the same Services would split the writes. Pure. */
import { objectNames, type Release } from './release.ts'

export interface PodSituation {
  readonly ordinal: number
  /** `single`: it has a region that has no other hosts. */
  readonly home: 'empty' | 'single' | 'member'
  /** The number of hosts in the values. Only an empty home needs it. */
  readonly wantedHosts: number
  /** `RegionRecord.hosts`; undefined: the release has no record. */
  readonly recordedHosts: number | undefined
  /** Whether another pod accepts connections as a host. */
  readonly hasRunningPeer: boolean
}

export type StartPlan =
  | { readonly do: 'start' | 'found' | 'join' }
  /** For the first pod to found the region. */
  | { readonly do: 'wait' }
  | { readonly do: 'stop'; readonly reason: string }

const MANUAL = 'docs/operate/kubernetes.md#lost-disks'

/** Explains why a pod with an empty disk stops. */
export const lostRegionText = (release: Release, hasOthers: boolean): string =>
  [
    hasOthers
      ? 'this disk is empty, and no majority of the hosts has admitted it. If one other host has its data, use borealis host recover there. If none has'
      : 'this disk is empty, but the release had a region. If its data is lost',
    `, use borealis region restore (${MANUAL}). To start again without data, delete the ConfigMap ${objectNames(release).region}`,
  ].join('')

export function planStart(release: Release, situation: PodSituation): StartPlan {
  const { ordinal, home, wantedHosts, recordedHosts, hasRunningPeer } = situation
  // `borealis up` checks that the home is this pod's.
  if (home === 'member') return { do: 'start' }
  if (home === 'single') {
    if (ordinal === 0 && !hasRunningPeer && (recordedHosts ?? 1) === 1) return { do: 'start' }
    const reason = `this disk has a region of a single host, which would run beside that of the other pods: it is a copy, or from an earlier time. Give the pod an empty disk (${MANUAL})`
    return { do: 'stop', reason }
  }
  if (recordedHosts === undefined && !hasRunningPeer) return { do: ordinal === 0 ? 'found' : 'wait' }
  return wantedHosts > 1 ? { do: 'join' } : { do: 'stop', reason: lostRegionText(release, false) }
}
