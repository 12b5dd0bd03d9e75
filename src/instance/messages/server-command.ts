/** The command that starts a file server (`server-main.ts`), and its settings. The file server may be of a later version. */
import { join } from 'node:path'
import { DEFAULT_ENGINE, engineNamed } from '../../engine/engines.ts'
import { suitsWriteBack } from '../../fuse/page-cache.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { Account } from '../../system/process/account.ts'
import { integer, oneOf, record, text } from '../../system/text/json-fields.ts'
import { volumeField } from '../../volume/records/record-fields.ts'
import { CACHE_BYTES_MIN } from '../resources/memory-budget.ts'
import type { LocalKeys } from '../resources/temporary-mount.ts'
import {
  accountField,
  accountOf,
  type InstanceSettingsFile,
  ROLES,
  type Role,
  SERVER_MEMORY_MIB,
} from './settings-file.ts'

const SERVER = join(import.meta.dirname, '..', 'server-main.ts')
/**
 * The heap size, in MiB, below which V8 does not start a full garbage collection. With the default, it marks a heap of 10 MiB
 * after every few MiB of allocations, which took a fifth of the file server's time during a bulk load.
 */
const SERVER_HEAP = '--initial-old-space-size=64'
/**
 * V8 also starts a full collection whenever the old generation has less room than the young one's size. With the default size,
 * that happened twice a second during a checkpoint.
 */
const YOUNG_GENERATION = '--max-semi-space-size=8'
const MIB = 1 << 20

/**
 * Memory besides the block cache: Node itself, log that is not durable yet (twice 32 MiB), pending writes (64 MiB), and
 * garbage. If they need more, the cache shrinks (`memory-budget.ts`).
 */
const SERVER_REST_MIB = 328
const CACHE_MIB_MIN = CACHE_BYTES_MIN / MIB
/** The supervisor's share of `serverMemoryMib`: Node, and little else. */
const SUPERVISOR_MIB = 112

/** A larger cache saves reads of recently written blocks (vacuum, index builds), and allows more deltas instead of full images. */
const cacheMib = (memoryMib: number): number => Math.max(memoryMib - SERVER_REST_MIB, CACHE_MIB_MIN)

/** The cache's share of the engine's memory. It only holds pages that are written, or read one by one. */
const CACHE_SHARE = 1 / 8
/** Each cached block is an object in the file server's heap. A million of them keep garbage collections short. */
const CACHE_MIB_MAX = 8192

/** `serverMemoryMib` for an engine with this much memory. */
export const serverMemoryMibFor = (engineMib: number): number =>
  Math.max(SERVER_MEMORY_MIB, SERVER_REST_MIB + Math.min(Math.floor(CACHE_SHARE * engineMib), CACHE_MIB_MAX))

/** Sent to a file server when it has to serve. */
export interface FileServerSettings {
  readonly role: Role
  readonly registryPath: string
  readonly volume: VolumeId
  /** The LSN of a reader's view; undefined: the durable head. */
  readonly readPoint: number | undefined
  /** The instance's folder on the local disk. */
  readonly folder: string
  /** The size of the block cache, which the writer needs to compute deltas. */
  readonly cacheBytes: number
  /** The memory limit of the process. */
  readonly memoryBytes: number
  /** The size limit of the scratch file. */
  readonly scratchBytesMax: number
  /** `EngineKind.name` */
  readonly engine: string
  /** The engine's user; undefined: the current one. */
  readonly account: Account | undefined
  /** undefined: local files are not encrypted, and the engine has no mount for temporary files. */
  readonly keys: LocalKeys | undefined
  /** Whether the engine's pages go through the kernel's page cache. It cannot change while the files are mounted. */
  readonly cachesPages: boolean
  /** Whether the kernel writes these pages back by itself. It cannot change either. */
  readonly writesBack: boolean
  /** Whether the instance was started with a storage lease. */
  readonly hasLease: boolean
  /** The root of the home. Missing if the supervisor is of an earlier version. */
  readonly home?: string
  /** The supervisor's descriptor of a writer's board (`lease-board.ts`). Missing as above. */
  readonly leaseBoard?: number
}

/**
 * The same command for all instances of a home.
 * @param home only shows in the process list, for people
 */
export const serverCommand = (home: string): [string, ...string[]] =>
  // The file server must end with the supervisor, even if a blocked thread of the supervisor keeps the channel open.
  ['setpriv', '--pdeathsig', 'TERM', '--', process.execPath, SERVER_HEAP, YOUNG_GENERATION, SERVER, '--home', home]

const pageCacheOf = ({ engine = DEFAULT_ENGINE.name, version }: Pick<InstanceSettingsFile, 'engine' | 'version'>) =>
  engineNamed(engine).files.pageCacheOf(version)

/** Whether the kernel keeps the writes of pages, and sends them later in large pieces (`src/fuse/held-pages.ts`). */
export const writesBack = (
  settings: Pick<
    InstanceSettingsFile,
    'engine' | 'version' | 'role' | 'dataFolder' | 'upgradesFrom' | 'dsql' | 'allowsWriteBack'
  >,
): boolean =>
  settings.allowsWriteBack === true &&
  settings.role === 'writer' &&
  settings.dataFolder === undefined &&
  settings.upgradesFrom === undefined &&
  settings.dsql === undefined &&
  pageCacheOf(settings) === 'write-back' &&
  suitsWriteBack()

export const fileServerSettings = (
  {
    role,
    registry,
    volume,
    serverMemoryMib,
    folder,
    account,
    readPoint,
    engine = DEFAULT_ENGINE.name,
    version,
    lease,
    home,
    ...rest
  }: InstanceSettingsFile,
  scratchBytesMax: number,
  keys: LocalKeys,
  leaseBoard?: number,
) => ({
  role,
  registryPath: registry,
  volume,
  folder,
  cacheBytes: cacheMib(serverMemoryMib) * MIB,
  memoryBytes: Math.max(serverMemoryMib - SUPERVISOR_MIB, CACHE_MIB_MIN) * MIB,
  scratchBytesMax,
  keys,
  engine,
  cachesPages: pageCacheOf({ engine, version }) !== 'off',
  writesBack: writesBack({ ...rest, role, engine, version }),
  hasLease: lease !== undefined,
  home,
  ...(leaseBoard === undefined ? {} : { leaseBoard }),
  ...(account === undefined ? {} : { account }),
  ...(readPoint === undefined ? {} : { readPoint }),
})

function keysField(raw: unknown): LocalKeys {
  const keys = record(raw, 'settings.keys')
  return {
    scratch: text(keys.scratch, 'settings.keys.scratch'),
    temporary: text(keys.temporary, 'settings.keys.temporary'),
  }
}

/** Ignores unknown fields, as the supervisor may be of a later version. @throws SystemError `InvalidField` */
export function parseFileServerSettings(raw: unknown): FileServerSettings {
  const given = record(raw, 'settings')
  return {
    role: oneOf(given.role, 'settings.role', ROLES),
    registryPath: text(given.registryPath, 'settings.registryPath'),
    volume: volumeField(given.volume, 'settings.volume'),
    readPoint: given.readPoint === undefined ? undefined : integer(given.readPoint, 'settings.readPoint', 0),
    // A supervisor of the first release sends a folder two levels below it instead.
    folder: text(given.folder ?? join(text(given.walFolder, 'settings.walFolder'), '..', '..'), 'settings.folder'),
    cacheBytes: integer(given.cacheBytes, 'settings.cacheBytes', 1),
    // Missing if the supervisor is of an earlier version.
    memoryBytes: integer(given.memoryBytes ?? Number.MAX_SAFE_INTEGER, 'settings.memoryBytes', 1),
    scratchBytesMax: integer(given.scratchBytesMax, 'settings.scratchBytesMax', 1),
    engine: text(given.engine ?? DEFAULT_ENGINE.name, 'settings.engine'),
    // Missing if the supervisor is of an earlier version.
    account: accountOf(given.account === undefined ? {} : { account: accountField(given.account, 'settings.account') }),
    // Missing if the supervisor is of an earlier version.
    keys: given.keys === undefined ? undefined : keysField(given.keys),
    // Missing if the supervisor is of an earlier version. Then files may be open without the cache.
    cachesPages: given.cachesPages === true,
    writesBack: given.writesBack === true,
    hasLease: given.hasLease === true,
    ...(given.home !== undefined && { home: text(given.home, 'settings.home') }),
    ...(given.leaseBoard !== undefined && { leaseBoard: integer(given.leaseBoard, 'settings.leaseBoard', 0) }),
  }
}
