/** One round of probes for a storage lease (`storage-lease.ts`). */
import { type GroupConfig, readQuorum, withoutChange, writeQuorum } from '../../protocol/group.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import { isSatisfied } from '../../protocol/quorum.ts'
import type { NodeClient } from '../nodes/node-client.ts'

export interface Round {
  /** The volume that has the group. */
  readonly volume: VolumeId
  readonly config: GroupConfig
  /** The holder's epoch. */
  readonly epoch: number
  readonly sentAtMs: number
  readonly leaseMs: number
}

/** A callback can be called several times in one round. */
export interface RoundListener {
  /** A write quorum has responded with the holder's membership, and without a higher volume epoch. */
  onWriteQuorum(): void
  /** Only a read quorum has responded so far, which proves nothing by itself. */
  onReadQuorum?(): void
  /** A member has a higher volume epoch. */
  onFenced?(): void
}

export function probeGroup(client: NodeClient, round: Round, listener: RoundListener): void {
  const { volume, config, leaseMs } = round
  // Members by index: those that are intact, and those of them that have the membership epoch of `config`.
  const [intact, current] = [new Set<number>(), new Set<number>()]
  for (const [index, { address, incarnation }] of config.members.entries()) {
    client.probe(address, volume, leaseMs, config.group).then(
      ({ value: { epoch, segments } }) => {
        if (epoch > round.epoch) return listener.onFenced?.()
        const report = segments.find(({ group }) => group === config.group)
        if (report === undefined || report.suspect || report.incarnation !== incarnation) return
        intact.add(index)
        if (report.membershipEpoch === config.epoch) current.add(index)
        if (isSatisfied(writeQuorum(config), (member) => current.has(member))) listener.onWriteQuorum()
        else if (isSatisfied(readQuorum(withoutChange(config)), (member) => intact.has(member)))
          listener.onReadQuorum?.()
      },
      () => {},
    )
  }
}
