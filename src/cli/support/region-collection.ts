/** Collects what concerns the whole region. Nothing is masked yet. */
import { etcdHealth, type MemberHealth } from '../../host/etcd/etcd-health.ts'
import type { Home } from '../../host/home/home.ts'
import { ask } from '../../region/commands/control-socket.ts'
import type { RegionStatus } from '../../region/status/region-status.ts'
import { messageOf } from '../../system/user-error.ts'
import { withApi } from '../client/rds-api.ts'
import { inTime } from './host-collection.ts'

const EVENT_MINUTES = 3 * 24 * 60

export interface CollectedRegion {
  readonly status: RegionStatus | undefined
  /** A line for each event, oldest first. */
  readonly events: readonly string[] | undefined
  readonly etcd: readonly MemberHealth[] | undefined
  /** The missing parts, each with its reason. */
  readonly problems: readonly string[]
}

const readEvents = (home: Home): Promise<string[]> =>
  withApi(home, async (rds) => {
    const lines: string[] = []
    for (let Marker: string | undefined, isLast = false; !isLast; isLast = Marker === undefined) {
      const page = await rds.describeEvents({ Duration: EVENT_MINUTES, Marker })
      for (const event of page.Events ?? [])
        lines.push(`${event.Date?.toISOString()} ${event.SourceType} ${event.SourceIdentifier}: ${event.Message}`)
      Marker = page.Marker
    }
    return lines
  })

export async function collectRegion(home: Home): Promise<CollectedRegion> {
  const problems: string[] = []
  const attempt = <T>(what: string, work: Promise<T>): Promise<T | undefined> =>
    inTime(work).catch((error: unknown) => void problems.push(`no ${what}: ${messageOf(error)}`))
  const [status, etcd] = await Promise.all([
    attempt('status and events', ask(home, 'status', {})),
    attempt('state of etcd', etcdHealth(home)),
  ])
  return { status, etcd, events: status && (await attempt('events', readEvents(home))), problems }
}
