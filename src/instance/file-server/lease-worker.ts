/** The thread that renews a writer's storage lease while the file server's main thread is blocked. It needs a write quorum. */
import type { GroupConfig } from '../../protocol/group.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import { bootTimeMs } from '../../system/time/boot-clock.ts'
import { renewWhenLate } from '../../system/time/lease-thread.ts'
import { NodeClient } from '../../volume/nodes/node-client.ts'
import { SocketTransport } from '../../volume/nodes/real-socket-transport.ts'
import { probeGroup } from '../../volume/reading/lease-round.ts'
import { hostTimeouts } from '../failure-detection/host-stage.ts'
import { postRenewal } from '../failure-detection/lease-board.ts'

export interface WriterRenewal {
  readonly home: string
  /** The folder of the nodes' sockets. */
  readonly sockets: string | undefined
  readonly board: number
  readonly volume: VolumeId
  readonly epoch: number
  readonly config: GroupConfig
}

const clock = { now: () => performance.now(), wallClock: () => Date.now() }
let client: NodeClient | undefined

renewWhenLate<WriterRenewal>((lease, { home, sockets, board, volume, epoch, config }) => {
  client ??= new NodeClient(new SocketTransport(sockets === undefined ? {} : { sockets }), clock)
  client.tick()
  const sentAtMs = bootTimeMs()
  const { writerLeaseMs } = hostTimeouts(home)
  const onWriteQuorum = (): void => {
    lease.extend(sentAtMs + writerLeaseMs)
    postRenewal(board, epoch, lease.untilMs)
  }
  probeGroup(client, { volume, epoch, config, sentAtMs, leaseMs: writerLeaseMs }, { onWriteQuorum })
})
