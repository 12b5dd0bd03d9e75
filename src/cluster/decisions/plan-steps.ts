/** The result of planning: actions, and the reason wherever there is no action. Pure. */
import type { GroupCommand } from '../../engine/interface/writer-group.ts'
import type { StopMode } from '../../host/interface/host-agent.ts'
import type { Address } from '../../instance/messages/settings-file.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { UnusedVolume } from '../../records/clusters/writer-group.ts'

/** Gives an instance without a known process another machine. The decision `moved` follows. */
export interface Move {
  readonly do: 'move'
  readonly instance: string
  /** The machines to choose from. */
  readonly to: readonly string[]
  readonly why: string
  /** Whether its present host is lost. Otherwise its folder there is removed first. */
  readonly isLost: boolean
}

/** The actions of multi-master clusters (`../multi-master/`). */
export type GroupAction =
  | { readonly do: 'order'; readonly instance: string; readonly command: GroupCommand }
  /** Gives a member a branch of another member's volume. */
  | { readonly do: 'branch-member'; readonly instance: string; readonly source: VolumeId }
  | ({ readonly do: 'dispose-volume' } & UnusedVolume)

/** Work outside of the database, which takes time and may fail. */
export type Action =
  | GroupAction
  | { readonly do: 'start'; readonly instance: string }
  | { readonly do: 'end'; readonly instance: string; readonly how: StopMode }
  | { readonly do: 'follow'; readonly instance: string; readonly primary: Address | null }
  /** Removes the instance's folder from its host. `decisionAfterRemoval` follows. */
  | { readonly do: 'remove'; readonly instance: string }
  /** Replaces `remove` for a lost host, whose folder is removed when it returns. */
  | { readonly do: 'forget'; readonly instance: string }
  | Move
  | { readonly do: 'create-volume' }
  /** Creates the volume with which the cluster continues after a backtrack. */
  | { readonly do: 'branch-volume' }
  /** Ends all writing to the volume that the cluster had before a backtrack. */
  | { readonly do: 'retire-volume' }
  /** Installs the programs of the release to which the cluster is upgraded. */
  | { readonly do: 'install-engine' }
  /** Creates the branch whose data is converted for another major version. */
  | { readonly do: 'branch-for-upgrade' }
  /** Ends all writing to the volume that the cluster had before such an upgrade. */
  | { readonly do: 'retire-earlier-volume' }
  /** Deletes the branch of an upgrade that has failed. */
  | { readonly do: 'discard-branch' }
  | { readonly do: 'remove-volume' }

export type Step<Decision> =
  | Action
  | { readonly do: 'decide'; readonly decision: Decision }
  /** `for` completes the sentence "waiting 12 s for …". It must not change while the wait lasts. */
  | { readonly do: 'wait'; readonly for: string }
  | { readonly do: 'nothing'; readonly because: DesiredStateReached }

type DesiredStateReached = 'it is available' | 'it is stopped' | 'it has no instances'

/** A plan is never empty, so users can always be told why nothing happens. */
export type Plan<Decision> = readonly [Step<Decision>, ...Step<Decision>[]]

export const decide = <Decision>(decision: NoInfer<Decision>): Plan<Decision> => [{ do: 'decide', decision }]
export const waitFor = (what: string): Plan<never> => [{ do: 'wait', for: what }]
export const doNothing = (because: DesiredStateReached): Plan<never> => [{ do: 'nothing', because }]

export const isAction = (step: Step<unknown>): step is Action =>
  step.do !== 'decide' && step.do !== 'wait' && step.do !== 'nothing'

/** Says what a cluster waits for while an action is carried out. */
export function resultOf(action: Action): string {
  switch (action.do) {
    case 'start':
      return `its host to start ${action.instance}`
    case 'end':
      return `${action.instance} to end`
    case 'follow':
      return `${action.instance} to follow the writer`
    case 'move':
      return `${action.instance} to move to another host`
    case 'forget':
    case 'remove':
      return `the files of ${action.instance} to be removed`
    case 'order':
      return `${action.instance} to receive the order '${action.command.order.do}'`
    case 'branch-member':
      return `the volume of ${action.instance} to be created`
    case 'dispose-volume':
      return 'the volume of a former writer to be deleted'
    case 'create-volume':
      return 'its volume to be created'
    case 'branch-volume':
      return 'the volume of the backtrack to be created'
    case 'retire-volume':
    case 'retire-earlier-volume':
      return EARLIER_VOLUME_RETIRED
    case 'install-engine':
      return 'the new version to be installed and checked'
    case 'branch-for-upgrade':
      return 'the volume of the upgrade to be created'
    case 'discard-branch':
      return 'the volume of the failed upgrade to be deleted'
    case 'remove-volume':
      return 'its backups to be completed and its volume to be deleted'
  }
}

export const EARLIER_VOLUME_RETIRED = 'its earlier volume to stop accepting writes'
