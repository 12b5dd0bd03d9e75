/**
 * The follower of a secondary: copies its source if the volume is empty, and applies the source's log. It is a process of its own,
 * so that this work never delays the region. It gets one request, and exits with its parent.
 *
 * It opens the volume once. After an error it ends, and the region decides whether another one starts.
 */

import { setTimeout as pause } from 'node:timers/promises'
import { Repository } from '../../backup/repository/repository.ts'
import { openStore } from '../../backup/repository/store-location.ts'
import { copySource, followSource } from '../../backup/secondary/following.ts'
import { PieceApplier } from '../../backup/secondary/piece-applier.ts'
import type { PieceSource } from '../../backup/secondary/piece-source.ts'
import { homeAt } from '../../host/home/home.ts'
import { connectToParent } from '../../ipc/child.ts'
import type { FollowerReport, FollowerRequest } from '../../jobs/secondaries/follower.ts'
import { StoreSource } from '../../jobs/secondaries/store-source.ts'
import { openRegionSource } from '../../link/region-source.ts'
import { messageOf } from '../../system/user-error.ts'
import { RegistryFile } from '../../volume/registry/real-registry-file.ts'
import { openFleet } from '../../volume/tcp-fleet.ts'

type Request = FollowerRequest & { readonly home: string }

async function openSource({ home, source, id, term }: Request): Promise<PieceSource> {
  switch (source.kind) {
    case 'store': {
      const repository = new Repository(await openStore(source.location), source.region, source.key)
      return new StoreSource({ repository, clusterId: source.clusterId, now: () => performance.now(), pause })
    }
    case 'region':
      return openRegionSource(homeAt(home), source.region, { source: source.clusterId, id, term })
  }
}

async function follow(request: Request): Promise<FollowerReport> {
  const { home, volume, term, takeover, isReplacement = false } = request
  const { volumes } = openFleet(RegistryFile.open(homeAt(home).registry))
  const [source, writer] = await Promise.all([openSource(request), volumes.open(volume)])
  const dependencies = { source, pause, isReplacement, isWanted: () => writer.state === 'open', onEvent: send }
  const fenced = { is: 'failed', message: 'another process has opened its volume' } as const
  if ((await copySource(writer, term, dependencies)) === undefined) return fenced
  const applier = await PieceApplier.open(writer, { term })
  if (takeover !== undefined) await applier.adopt(takeover)
  const end = await followSource(applier, dependencies)
  return end === undefined ? fenced : { is: 'needs-copy', why: end.needsCopy }
}

// Ctrl-C reaches all processes of the terminal. The region ends this one.
process.on('SIGINT', () => {})
async function onRequest(request: Request): Promise<void> {
  const last = await follow(request).catch((error): FollowerReport => ({ is: 'failed', message: messageOf(error) }))
  send(last, () => process.exit(0))
}
// Regions of earlier releases ignore a line without the semicolon.
const send = connectToParent<Request, FollowerReport>((request) => void onRequest(request), undefined, ';\n')
