/** The reports of an instance to the host agent: a line of JSON after each change, and at least once a second. */

import { hash } from 'node:crypto'
import type { EngineReport } from '../../engine/interface/database-engine.ts'
import { type Detached, readDetached } from '../../engine/interface/detachment.ts'
import { type EngineActivity, readActivity } from '../../engine/interface/engine-activity.ts'
import { validSqlRequests } from '../../engine/interface/engine-messages.ts'
import type { RefusedParameter } from '../../engine/interface/parameter-definition.ts'
import type { SqlRequest } from '../../engine/interface/sql-request.ts'
import type { GroupReport } from '../../engine/interface/writer-group.ts'
import { PAGE_CACHE_MODES, type PageCacheMode } from '../../fuse/page-cache.ts'
import { type CapacityReport, readCapacity } from './capacity-messages.ts'
import { type DsqlReport, readDsqlReport } from './dsql-messages.ts'
import { readGroupReport } from './group-messages.ts'
import { type InstanceState, type InstanceStateName, isInstanceState, type StorageState } from './instance-state.ts'
import type { WriterEpoch } from './lease-messages.ts'
import { type LimitNotice, readNotices } from './limit-notices.ts'
import { type PrimaryLeaseReport, readPrimaryLease } from './primary-lease-messages.ts'
import { PROMOTION_STATES, type PromotionState } from './promotion-messages.ts'
import { type FileServerReport, REBUILD_TIMES, type RebuildWhen } from './server-report.ts'
import type { Address, InstanceSettingsFile, Role } from './settings-file.ts'

/** How many replacements of the file server were requested, and the result of the last one. */
export interface Replacements {
  readonly count: number
  /** How long the files were not served. */
  readonly pauseMs: number | null
  /** Why the file server was not replaced. */
  readonly problem: string | null
}

export interface IsolationReport {
  /** Why the engine's outgoing connections are not checked; null: they are. */
  readonly problem: string | null
}

export interface InstanceReport {
  readonly pid: number
  readonly name: string
  readonly run: number
  readonly role: Role
  readonly state: InstanceStateName
  readonly storage: StorageState
  readonly enginePid: number | null
  /** The file server's. */
  readonly serverPid: number | null
  /** Why the instance is recovering or has failed, or why its promotion has. */
  readonly reason: string | null
  /** Whether it has failed for a reason that passes without the user. */
  readonly isTransient?: boolean
  /** Whether it follows the region's preset for failure detection. false: it is of an earlier version. */
  readonly hasPresets?: boolean
  readonly replacements: Replacements
  /** The volume's; null until it is open. A reader's `vdl` is the LSN of its view. */
  readonly epoch: number | null
  readonly vdl: number | null
  /** The size of the files in the volume, counting one copy. */
  readonly bytesUsed: number | null
  /** Whether it serves only while it has a storage lease. null: an instance of an earlier version cannot have one. */
  readonly hasLease: boolean | null
  /** Missing if the instance or its agent is of a version that cannot enforce the lease of a global cluster. */
  readonly primaryLease?: PrimaryLeaseReport
  /** A writer's own epoch, once no earlier writer can serve clients any more; otherwise null. */
  readonly soleWriter: WriterEpoch | null
  /** The writer that a reader replicates from. */
  readonly primary: Address | null
  /** How readers authenticate; null: by a password, as in the first release. */
  readonly replication: 'certificate' | null
  /**
   * The time since the engine, its main process and the file server last answered, all of them: it grows when one of them
   * hangs. While an engine is starting, only its main process is asked. null: an instance of another version does not report it.
   */
  readonly answeredMsAgo: number | null
  /** `EngineReport.position` */
  readonly position: string | null
  /** Whether the engine's proxy accepts clients; null: it has none. */
  readonly proxy: boolean | null
  /** Sessions of clients. */
  readonly connections: number | null
  /** null while the engine does not answer. */
  readonly activity: EngineActivity | null
  /** Whether a reader receives changes from the writer; null for a writer. */
  readonly streaming: boolean | null
  /** How far a reader is behind; null for a writer, and while it is unknown. */
  readonly lagMs: number | null
  /** The size of a reader's overlay; null for a writer. */
  readonly overlayBytes: number | null
  /** null until the files are served, without a volume, and for an instance of an earlier version. */
  readonly pageCache?: PageCacheMode | null
  /** Why a reader has to be restarted with a new view of the volume. */
  readonly rebuild: string | null
  readonly rebuildWhen: RebuildWhen
  /** null until the parameters have been tested. */
  readonly refusedParameters: readonly RefusedParameter[] | null
  /** Faults that SQL requested; each is answered by the command `taken`. */
  readonly requests: readonly SqlRequest[]
  /** Limits that were reached or nearly reached. */
  readonly notices: readonly LimitNotice[]
  /** The last change of the master user's password (`InstanceCommand`). */
  readonly login: string | null
  /** Whether commits wait for `rds.global_db_rpo`. null: an instance of an earlier version knows no global databases. */
  readonly holdsCommits?: boolean | null
  /** `EngineReport.accessRevision`, or null. Missing if the instance or its agent is of a version that is always open. */
  readonly accessRevision?: number | null
  readonly longReplay?: EngineReport['longReplay']
  readonly shortCheckpointsMs?: EngineReport['shortCheckpointsMs']
  /** `certificateId` of the certificate that the engine has loaded at the latest command `configure`; missing before one. */
  readonly certificateId?: string
  /** null for a provisioned instance. */
  readonly capacity?: CapacityReport | null
  /** Missing unless a reader is configured to be promoted in place, or that was tried. */
  readonly promotion?: PromotionState
  /** `EngineReport.release` */
  readonly release?: string
  /** Missing unless it has detached a copy from the replication of its source. */
  readonly detached?: Detached
  /** Missing unless it belongs to a multi-master cluster, and its server runs. */
  readonly group?: GroupReport
  /** Missing unless it belongs to a DSQL cluster. */
  readonly dsql?: DsqlReport
  /** Missing until the engine has started, and if the instance or its agent is of an earlier version. */
  readonly isolation?: IsolationReport
}

export const certificateId = (pem: string): string => hash('sha256', pem).slice(0, 16)

export const NO_REPLACEMENTS: Replacements = { count: 0, pauseMs: null, problem: null }

/** The sources of a report, besides the instance's state. */
export interface InstanceStatus {
  readonly settings: Pick<InstanceSettingsFile, 'name' | 'run' | 'role' | 'volume' | 'primary'>
  readonly lease: { readonly isOn: boolean; readonly isSole: boolean }
  readonly primaryLease?: PrimaryLeaseReport
  readonly server: FileServerReport
  readonly serverPid: number | null
  readonly replacements: Replacements
  /** undefined until the files are served. */
  readonly engine: (EngineReport & Pick<InstanceReport, 'dsql'>) | undefined
  readonly answeredMsAgo: number | null
  readonly notices: readonly LimitNotice[]
  readonly capacity?: CapacityReport | undefined
  readonly holdsCommits?: boolean
  readonly certificateId?: string | undefined
  readonly isolation?: IsolationReport | undefined
  readonly promotion?: { readonly state: PromotionState; readonly problem?: string | undefined } | undefined
  readonly login: string | null
}

/** @param ofEngine undefined: the engine needs no restart */
function moreUrgent(ofEngine: RebuildWhen | undefined, { rebuild, rebuildWhen }: FileServerReport): RebuildWhen {
  if (ofEngine === undefined) return rebuildWhen
  const wanted = rebuild === null ? [ofEngine] : [ofEngine, rebuildWhen]
  return (['at-once', 'in-turn'] as const).find((each) => wanted.includes(each)) ?? 'without-sessions'
}

export function reportOf(state: InstanceState, status: InstanceStatus): InstanceReport {
  const { settings, lease, server, serverPid, replacements, engine, answeredMsAgo, notices, login } = status
  const epoch = server.figures?.epoch ?? null
  const isSole = settings.role === 'writer' && lease.isSole && epoch !== null
  const rebuild = engine?.rebuildReason ?? null
  return {
    pid: process.pid,
    name: settings.name,
    run: settings.run,
    role: settings.role,
    state: state.name,
    storage: server.storage,
    enginePid: 'enginePid' in state ? state.enginePid : null,
    serverPid,
    reason: 'reason' in state ? state.reason : (status.promotion?.problem ?? null),
    isTransient: state.name === 'failed' && state.isTransient === true,
    hasPresets: true,
    replacements,
    epoch,
    vdl: server.figures?.vdl ?? null,
    bytesUsed: server.figures?.bytesUsed ?? null,
    hasLease: lease.isOn,
    ...(status.primaryLease && { primaryLease: status.primaryLease }),
    soleWriter: isSole ? { volume: settings.volume, epoch } : null,
    primary: engine === undefined ? settings.primary : engine.source,
    replication: 'certificate',
    answeredMsAgo,
    position: engine?.position ?? null,
    proxy: engine?.proxy ?? null,
    connections: engine?.connections ?? null,
    streaming: engine?.streaming ?? null,
    lagMs: engine?.lagMs ?? null,
    activity: engine?.activity ?? null,
    overlayBytes: server.overlayBytes,
    pageCache: server.pageCache,
    rebuild: rebuild ?? server.rebuild,
    rebuildWhen: moreUrgent(rebuild === null ? undefined : (engine?.rebuildWhen ?? 'at-once'), server),
    refusedParameters: engine?.refusedParameters ?? null,
    requests: engine?.sqlRequests ?? [],
    notices,
    login,
    holdsCommits: status.holdsCommits ?? false,
    accessRevision: engine?.accessRevision ?? null,
    ...(engine?.longReplay && { longReplay: engine.longReplay }),
    ...(engine?.shortCheckpointsMs && { shortCheckpointsMs: engine.shortCheckpointsMs }),
    capacity: status.capacity ?? null,
    ...(status.certificateId && { certificateId: status.certificateId }),
    ...(status.isolation && { isolation: status.isolation }),
    ...(status.promotion && { promotion: status.promotion.state }),
    ...(engine?.release && { release: engine.release }),
    ...(engine?.detached && { detached: engine.detached }),
    ...(engine?.group && { group: engine.group }),
    ...(engine?.dsql && { dsql: engine.dsql }),
  }
}

/** A report as it is sent. Regions and instances of different versions work together, so the position keeps its released name. */
export const reportMessage = ({ position, ...rest }: InstanceReport): object => ({ ...rest, walLsn: position })

const RELEASE = /^\d{1,3}(?:\.\d{1,3}){1,2}$/

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null

const numberOrNull = (value: unknown): number | null => (typeof value === 'number' ? value : null)
const textOrNull = (value: unknown): string | null => (typeof value === 'string' ? value : null)
const flagOrNull = (value: unknown): boolean | null => (typeof value === 'boolean' ? value : null)

function addressOrNull(value: unknown): Address | null {
  if (!isRecord(value) || typeof value.host !== 'string' || typeof value.port !== 'number') return null
  return { host: value.host, port: value.port }
}

function epochOrNull(value: unknown): WriterEpoch | null {
  if (!isRecord(value) || typeof value.volume !== 'string' || typeof value.epoch !== 'number') return null
  return { volume: value.volume, epoch: value.epoch }
}

/** @returns undefined for a line that is not a report */
export function parseReport(line: string): InstanceReport | undefined {
  try {
    return readReport(JSON.parse(line))
  } catch {
    return undefined
  }
}

/** Fields that another version does not send are null. @returns undefined for anything that is not a report */
export function readReport(raw: unknown): InstanceReport | undefined {
  if (!isRecord(raw)) return undefined
  const { state, longReplay } = raw
  if (typeof state !== 'string' || !isInstanceState(state)) return undefined
  const replacements = isRecord(raw.replacements) ? raw.replacements : {}
  const detached = readDetached(raw.detached)
  const primaryLease = readPrimaryLease(raw.primaryLease)
  const promotion = PROMOTION_STATES.find((each) => each === raw.promotion)
  return {
    pid: numberOrNull(raw.pid) ?? 0,
    name: textOrNull(raw.name) ?? '',
    run: numberOrNull(raw.run) ?? 0,
    role: raw.role === 'reader' ? 'reader' : 'writer',
    state,
    storage: raw.storage === 'waiting' ? 'waiting' : 'ok',
    enginePid: numberOrNull(raw.enginePid),
    serverPid: numberOrNull(raw.serverPid),
    reason: textOrNull(raw.reason),
    isTransient: raw.isTransient === true,
    hasPresets: raw.hasPresets === true,
    replacements: {
      count: numberOrNull(replacements.count) ?? 0,
      pauseMs: numberOrNull(replacements.pauseMs),
      problem: textOrNull(replacements.problem),
    },
    epoch: numberOrNull(raw.epoch),
    vdl: numberOrNull(raw.vdl),
    bytesUsed: numberOrNull(raw.bytesUsed),
    hasLease: flagOrNull(raw.hasLease),
    ...(primaryLease && { primaryLease }),
    soleWriter: epochOrNull(raw.soleWriter),
    primary: addressOrNull(raw.primary),
    replication: raw.replication === 'certificate' ? 'certificate' : null,
    answeredMsAgo: numberOrNull(raw.answeredMsAgo),
    position: textOrNull(raw.walLsn),
    proxy: flagOrNull(raw.proxy),
    connections: numberOrNull(raw.connections),
    activity: isRecord(raw.activity) ? readActivity(raw.activity) : null,
    streaming: flagOrNull(raw.streaming),
    lagMs: numberOrNull(raw.lagMs),
    overlayBytes: numberOrNull(raw.overlayBytes),
    pageCache: PAGE_CACHE_MODES.find((each) => each === raw.pageCache) ?? null,
    rebuild: textOrNull(raw.rebuild),
    rebuildWhen: REBUILD_TIMES.find((each) => each === raw.rebuildWhen) ?? 'at-once',
    ...(typeof raw.release === 'string' && RELEASE.test(raw.release) && { release: raw.release }),
    refusedParameters: Array.isArray(raw.refusedParameters) ? raw.refusedParameters : null,
    requests: validSqlRequests(raw.requests),
    notices: readNotices(raw.notices),
    login: textOrNull(raw.login),
    holdsCommits: flagOrNull(raw.holdsCommits),
    ...(raw.accessRevision !== undefined && { accessRevision: numberOrNull(raw.accessRevision) }),
    capacity: readCapacity(raw.capacity),
    ...(typeof raw.certificateId === 'string' && { certificateId: raw.certificateId }),
    ...(promotion && { promotion }),
    ...(isRecord(longReplay) && {
      longReplay: { from: numberOrNull(longReplay.from) ?? 0, to: numberOrNull(longReplay.to) ?? 0 },
    }),
    ...(typeof raw.shortCheckpointsMs === 'number' && { shortCheckpointsMs: raw.shortCheckpointsMs }),
    ...(detached && { detached }),
    ...(isRecord(raw.isolation) && { isolation: { problem: textOrNull(raw.isolation.problem) } }),
    ...(isRecord(raw.group) && { group: readGroupReport(raw.group) }),
    ...(isRecord(raw.dsql) && { dsql: readDsqlReport(raw.dsql) }),
  }
}
