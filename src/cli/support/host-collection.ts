/** Collects from the agent of each host directly, so that neither a manager nor etcd is needed. Nothing is masked yet. */
import { existsSync } from 'node:fs'
import { agentFiles, type Home } from '../../host/home/home.ts'
import type { Handlers, HostEvent } from '../../host/interface/host-agent.ts'
import { LOG_TAIL_BYTES, type OwnLogFile, type SupportOperations } from '../../host/interface/support-operations.ts'
import { FIRST_MACHINE, type Machine } from '../../host/peers/machine.ts'
import { readCredentials, readMembership } from '../../host/peers/membership.ts'
import { connectToPeer } from '../../host/peers/peer-connection.ts'
import { RemoteAgent, type RemoteAgentOptions } from '../../host/remote/remote-agent.ts'
import { listSupportFiles, readOwnLog } from '../../host/support-files.ts'
import { connectLocally } from '../../ipc/local-stream.ts'
import { within } from '../../system/time/within.ts'
import { messageOf } from '../../system/user-error.ts'

/** Hosts are often overloaded during an incident. */
const SILENT_AFTER_MS = 8000
/** An agent may send heartbeats while its disk hangs. */
const REQUEST_MS_MAX = 30_000
const HOST_LOG_BYTES_MAX = 64 << 20

export interface CollectedHost {
  readonly name: string
  facts?: Readonly<Record<string, unknown>>
  /** The instances and zones, as the agent sees them. */
  processes?: ReturnType<typeof processesOf>
  readonly logs: { readonly file: OwnLogFile; readonly gzipped: Buffer }[]
  /** The missing parts, each with its reason. */
  readonly problems: string[]
}

type Source = Handlers<keyof SupportOperations>

export async function inTime<T>(work: Promise<T>): Promise<T> {
  const result = await within(REQUEST_MS_MAX, work)
  if (result === undefined) throw new Error(`no response within ${REQUEST_MS_MAX / 1000} s`)
  return result
}

/** Names the fields, as reports also have the arguments of SQL functions. */
const processesOf = ({ instances, zones }: Extract<HostEvent, { readonly event: 'state' }>) => ({
  instances: instances.map(({ name, run, phase, reason, report }) => {
    const { role, state, storage, epoch, vdl, lagMs, connections, answeredMsAgo, release } = report ?? {}
    const figures = { role, state, storage, epoch, vdl, lagMs, connections, answeredMsAgo, release }
    return { name, run, phase, reason: reason ?? report?.reason ?? null, ...figures }
  }),
  zones,
})

async function collectFrom(source: Source, host: CollectedHost): Promise<void> {
  const { facts, logs } = await inTime(source.listSupportFiles({}))
  host.facts = facts
  const newestFirst = logs.toSorted((a, b) => b.writtenMs - a.writtenMs)
  let bytes = 0
  for (const [index, file] of newestFirst.entries()) {
    bytes += Math.min(file.bytes, LOG_TAIL_BYTES)
    if (bytes > HOST_LOG_BYTES_MAX)
      return void host.problems.push(`the ${logs.length - index} oldest logs exceed ${HOST_LOG_BYTES_MAX >> 20} MiB`)
    const content = await inTime(source.readOwnLog(file))
    if (content === null) host.problems.push(`${file.name} was rotated or deleted, or cannot be read`)
    else host.logs.push({ file, gzipped: Buffer.from(content, 'base64') })
  }
}

async function askAgent(name: string, connect: RemoteAgentOptions['connect']): Promise<CollectedHost> {
  const host: CollectedHost = { name, logs: [], problems: [] }
  const agent = new RemoteAgent({ connect, silentAfterMs: () => SILENT_AFTER_MS })
  agent.subscribe((event) => {
    if (event.event === 'state') host.processes = processesOf(event)
  })
  const source: Source = {
    listSupportFiles: (argument) => agent.request('listSupportFiles', argument),
    readOwnLog: (file) => agent.request('readOwnLog', file),
  }
  await collectFrom(source, host).catch((error: unknown) => {
    const missing = host.facts === undefined ? 'no logs' : 'some logs are missing'
    host.problems.push(`${missing}: ${messageOf(error)}`)
  })
  agent.close()
  return host
}

/** The agent has the settings and the version that the host runs with. Without it, the files are read directly. */
async function collectLocally(home: Home, name: string): Promise<CollectedHost> {
  const { socket } = agentFiles(home)
  const asked = existsSync(socket) ? await askAgent(name, () => connectLocally(socket)) : undefined
  if (asked?.facts !== undefined) return asked
  const host: CollectedHost = { name, logs: [], problems: [] }
  if (asked?.processes !== undefined) host.processes = asked.processes
  else host.problems.push('no state of instances and zones: the agent does not respond')
  const source: Source = {
    listSupportFiles: () => listSupportFiles(home),
    readOwnLog: (file) => readOwnLog(home, file),
  }
  await collectFrom(source, host).catch((error: unknown) => host.problems.push(messageOf(error)))
  return host
}

/** Returns an entry for each host that this one knows of. */
export function collectHosts(home: Home): Promise<CollectedHost[]> {
  const { self = FIRST_MACHINE, machines = [] } = readMembership(home) ?? {}
  const ask = (machine: Machine) => askAgent(machine.name, () => connectToPeer(readCredentials(home), machine, 'agent'))
  return Promise.all([collectLocally(home, self), ...machines.filter(({ name }) => name !== self).map(ask)])
}
