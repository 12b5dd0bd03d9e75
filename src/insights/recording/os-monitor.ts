/** Enhanced Monitoring of one instance: the documents for the log group `RDSOSMetrics`. */
import { readdirSync, readFileSync } from 'node:fs'
import { statusOf, titleOf } from '../../system/process/processes.ts'
import { type HostReading, hostFigures, readHost, twoDigits } from './host-reading.ts'

/** Documents wait for the control plane, which fetches them every few seconds. */
const DOCUMENTS_MAX = 60
/** AWS's limit. */
const PROCESSES_MAX = 100
const NAME_CHARS_MAX = 200
const TICK_MS = 10

export interface MonitoredInstance {
  readonly id: string
  readonly name: string
  /** `SessionSampling.monitoringName` */
  readonly engine: string
  readonly vcpus: number
  readonly intervalSeconds: number
  readonly folder: string
  /** The process ids of supervisor and engine. */
  readonly pid: number
  readonly enginePid: number
}

export interface OsDocument {
  readonly timeMs: number
  /** JSON. */
  readonly message: string
}

interface ProcessStatus {
  readonly state: string
  readonly parent: number
  readonly ticks: number
  readonly startTicks: number
  readonly virtualKb: number
}

export type ProcessTable = ReadonlyMap<number, ProcessStatus>

export function readProcesses(): ProcessTable {
  const table = new Map<number, ProcessStatus>()
  for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
    const { 0: state, 1: parent, 11: user, 12: system, 19: start, 20: bytes } = statusOf(pid) ?? []
    if (state === undefined) continue
    const times = { ticks: Number(user) + Number(system), startTicks: Number(start) }
    table.set(pid, { state, parent: Number(parent), ...times, virtualKb: Math.round(Number(bytes) / 1024) })
  }
  return table
}

function tasksOf(processes: ProcessTable): Readonly<Record<string, number>> {
  const count = (states: string): number => [...processes.values()].filter(({ state }) => states.includes(state)).length
  return {
    ...{ total: processes.size, running: count('R'), sleeping: count('SI') },
    ...{ blocked: count('D'), stopped: count('Tt'), zombie: count('Z') },
  }
}

function familyOf(processes: ProcessTable, root: number): number[] {
  const children = Map.groupBy(processes.keys(), (pid) => processes.get(pid)?.parent)
  const family = processes.has(root) ? [root] : []
  for (const pid of family) family.push(...(children.get(pid) ?? []))
  return family
}

function detailsOf(pid: number): { readonly command: string; readonly residentKb: number } {
  try {
    const status = readFileSync(`/proc/${pid}/status`, 'latin1')
    const [command = '', residentKb = 0] = [/^Name:\s*(.*)/m.exec(status)?.[1], /^VmRSS:\s*(\d+)/m.exec(status)?.[1]]
    return { command, residentKb: Number(residentKb) }
  } catch {
    return { command: '', residentKb: 0 }
  }
}

/** AWS's format: `3 days, 4:05:06`, or `04:05:06` on the first day. */
export function uptimeText(seconds: number): string {
  const days = Math.floor(seconds / 86_400)
  const time = new Date(seconds * 1000).toISOString().slice(11, 19)
  return days === 0 ? time : `${days} ${days === 1 ? 'day' : 'days'}, ${time.replace(/^0/, '')}`
}

export class OsMonitor {
  readonly #instance: MonitoredInstance
  #before: { readonly host: HostReading; readonly processes: ProcessTable } | undefined
  #documents: readonly OsDocument[] = []

  constructor(instance: MonitoredInstance) {
    this.#instance = instance
  }

  /** Adds a document if one is due. Call it every second. @param processesNow shared by the instances of a host */
  tick(processesNow: () => ProcessTable): void {
    const before = this.#before
    const { intervalSeconds, folder } = this.#instance
    if (before !== undefined && performance.now() - before.host.atMs < (intervalSeconds - 0.5) * 1000) return
    const now = { host: readHost(folder), processes: processesNow() }
    this.#before = now
    if (before === undefined) return
    const timeMs = Date.now()
    const message = JSON.stringify(this.#describe(before, now, timeMs))
    this.#documents = [...this.#documents.slice(1 - DOCUMENTS_MAX), { timeMs, message }]
  }

  documentsAfter(afterMs: number): readonly OsDocument[] {
    return this.#documents.filter(({ timeMs }) => timeMs > afterMs)
  }

  #describe(
    before: { readonly host: HostReading; readonly processes: ProcessTable },
    now: typeof before,
    timeMs: number,
  ): object {
    const { id, name, engine, vcpus, pid: supervisor, enginePid } = this.#instance
    const { disk, fileSystem, ...figures } = hostFigures(before.host, now.host)
    const elapsedMs = now.host.atMs - before.host.atMs
    const ticksOf = (pid: number): number =>
      Math.max(0, (now.processes.get(pid)?.ticks ?? 0) - (before.processes.get(pid)?.ticks ?? 0))
    const busiest = familyOf(now.processes, supervisor)
      .sort((a, b) => ticksOf(b) - ticksOf(a))
      .slice(0, PROCESSES_MAX)
    const processList = busiest.map((pid) => {
      const { parent, virtualKb } = now.processes.get(pid) as ProcessStatus
      const { command, residentKb } = detailsOf(pid)
      // The titles of sessions name their clients. Those of other processes have paths of the host.
      const title = parent === enginePid ? titleOf(pid).trim() : pid === enginePid ? command : 'RDS processes'
      return {
        ...{ name: title.slice(0, NAME_CHARS_MAX), id: pid, tgid: pid, parentID: parent },
        ...{ vss: virtualKb, rss: residentKb, vmlimit: 'unlimited' },
        cpuUsedPc: twoDigits((100 * ticksOf(pid) * TICK_MS) / elapsedMs / vcpus),
        memoryUsedPc: twoDigits((100 * residentKb) / (figures.memory.total ?? 0)),
      }
    })
    const bootMs = (now.host.stat.get('btime')?.[0] ?? 0) * 1000
    const startedMs = bootMs + (now.processes.get(supervisor)?.startTicks ?? 0) * TICK_MS
    return {
      ...{ engine, instanceID: name, instanceResourceID: id, version: 1, numVCPUs: vcpus },
      timestamp: new Date(timeMs).toISOString().replace(/\.\d+/, ''),
      uptime: uptimeText(Math.max(0, Math.floor((timeMs - startedMs) / 1000))),
      ...figures,
      tasks: tasksOf(now.processes),
      diskIO: disk === undefined ? [] : [{ device: 'rdsdev', ...disk }],
      fileSys: [{ name: 'rdsfilesys', mountPoint: '/rdsdbdata', ...fileSystem }],
      processList,
    }
  }
}
