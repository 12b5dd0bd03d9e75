/**
 * The process of this region's copy of the journal of a DSQL cluster with two regions, as a peer or as the witness. It exits with
 * the region. After an error it exits as well, and the region starts another one.
 */
import { createServer, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { createSecureContext } from 'node:tls'
import { connectToBase } from '../../dsql/adjudicator-connections.ts'
import { VolumeJournal } from '../../dsql/journal/volume-journal.ts'
import { fetchClients } from '../../dsql/regions/copy-port.ts'
import { CopyServer, PURPOSES, type Purpose } from '../../dsql/regions/copy-server.ts'
import { CopyStore } from '../../dsql/regions/copy-store.ts'
import { homeAt } from '../../host/home/home.ts'
import { readFirstLine } from '../../host/peers/peer-protocol.ts'
import { connectToParent } from '../../ipc/child.ts'
import { isOurs, listenLocally } from '../../ipc/local-stream.ts'
import { connectThroughLink } from '../../link/connection/link-socket.ts'
import { tunnelSocket } from '../../link/connection/tunnels.ts'
import { peeringId } from '../../records/clusters/dsql-peering.ts'
import { logWithTime } from '../../system/log-line.ts'
import { oneOf } from '../../system/text/json-fields.ts'
import { messageOf } from '../../system/user-error.ts'
import { RegistryFile } from '../../volume/registry/real-registry-file.ts'
import { openFleet } from '../../volume/tcp-fleet.ts'
import type { BaseAccess, CopySettings } from './copy-messages.ts'

const REPORT_MS = 500
/** A caller sends its purpose at once. */
const PURPOSE_MS_MAX = 10_000

function connectWith({ host, port, volume, credentials, authorityCertificate: ca }: BaseAccess): Promise<Duplex> {
  const context = createSecureContext({ cert: credentials.certificate, key: credentials.key, ca })
  return connectToBase({ host, port }, volume, context)
}

/** The links have written the first line, and the other copy the second. */
async function acceptTunnel(server: CopyServer, socket: Socket): Promise<void> {
  const late = setTimeout(() => socket.destroy(), PURPOSE_MS_MAX)
  socket.on('error', () => socket.destroy())
  try {
    const region = await readFirstLine(socket)
    server.acceptRegion(socket, region, oneOf(await readFirstLine(socket), 'purpose', PURPOSES))
  } catch {
    socket.destroy()
  } finally {
    clearTimeout(late)
  }
}

async function serve(latest: () => CopySettings, log: (line: string) => void): Promise<Error | undefined> {
  const { region: self, volume, peering, base } = latest()
  const home = homeAt(latest().home)
  const tunnel = peeringId(peering)
  const { volumes } = openFleet(RegistryFile.open(home.registry))
  const store = await CopyStore.open(await VolumeJournal.open(volumes, volume))
  const connect = async (region: string, purpose: Purpose): Promise<Duplex> => {
    const socket = await connectThroughLink(home, region, tunnel)
    socket.write(`${purpose}\n`)
    return socket
  }
  const [first, second] = peering.peers
  const membership = { self, peers: [first.region, second.region] as const, witness: peering.witnessRegion }
  const server = new CopyServer({ membership, store, connect, log })
  const listener = createServer((socket) => void (isOurs(socket) && acceptTunnel(server, socket)))
  await listenLocally(listener, tunnelSocket(home, tunnel))
  if (base !== null)
    void fetchClients(
      async () => connectWith(latest().base ?? base),
      (stream) => server.acceptLocal(stream),
    )
  setInterval(() => report(server.status), REPORT_MS)
  return server.ended
}

// Ctrl-C reaches all processes of the terminal. The region ends this one.
process.on('SIGINT', () => {})
let settings: CopySettings
const configured = Promise.withResolvers<void>()
const report = connectToParent<CopySettings, CopyServer['status']>((latest) => {
  settings = latest
  configured.resolve()
})
await configured.promise
const log = (line: string): void => {
  const name = settings.peering.peers.map(({ identifier }) => identifier).join('+')
  logWithTime(`${name}: ${line.replace(/\p{Cc}/gu, ' ')}`)
}
log(`the copy ends: ${messageOf(await serve(() => settings, log).catch((error: unknown) => error))}`)
process.exit(1)
