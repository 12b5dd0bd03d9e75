import { posix } from 'node:path'
import { isTest, type SourceFile } from './source-file.ts'

/** The layers of the control plane. Their tests may use all of them, as most need a complete database. */
const CONTROL_PLANE = ['records', 'services', 'cluster', 'jobs', 'control']

/** The modules of `src`, lowest first. Each may only import from itself and from earlier ones (docs/architecture.md). */
export const MODULES: readonly string[] = [
  'system',
  'ipc',
  'network',
  'protocol',
  'storage',
  'volume',
  'backup',
  'filesystem',
  'fuse',
  'engine',
  'proxy',
  'export',
  'insights',
  'instance',
  'dsql',
  'gateway',
  'host',
  'link',
  ...CONTROL_PLANE,
  'api',
  'console',
  'kubernetes',
  'region',
  'cli',
  'testing',
]

/** Further forbidden imports: the FUSE server and the engines must not depend on how files are stored. */
const CLOSED: Readonly<Record<string, readonly string[]>> = {
  fuse: ['storage', 'volume', 'backup'],
  engine: ['storage', 'volume', 'backup', 'filesystem'],
  proxy: ['storage', 'volume', 'backup', 'filesystem', 'fuse'],
  export: ['storage', 'volume', 'filesystem', 'fuse'],
}

const moduleOf = (path: string): string | undefined => /^src\/([^/]+)\//.exec(path)?.[1]

/** The path of a relative import; undefined for a package or a module of Node. */
const target = (file: SourceFile, specifier: string): string | undefined =>
  specifier.startsWith('.') ? posix.normalize(posix.join(posix.dirname(file.path), specifier)) : undefined

export function importProblems(file: SourceFile): string[] {
  const from = moduleOf(file.path)
  const rank = from === undefined ? -1 : MODULES.indexOf(from)
  if (from === undefined || rank < 0) return [`${file.path} is in none of the modules ${MODULES.join(', ')}`]
  return file.imports.flatMap((specifier) => {
    const path = target(file, specifier)
    if (path === undefined) return []
    const to = moduleOf(path)
    if (to === undefined) return isTest(file.path) ? [] : [`${file.path} imports ${specifier}, which is outside of src`]
    if (to === from) return []
    if (isTest(file.path) && CONTROL_PLANE.includes(from) && CONTROL_PLANE.includes(to)) return []
    const toRank = MODULES.indexOf(to)
    if (toRank < 0 || toRank > rank) return [`${file.path} imports ${specifier}: ${from} must not know ${to}`]
    return CLOSED[from]?.includes(to) ? [`${file.path} imports ${specifier}: ${from} must not know ${to}`] : []
  })
}

interface Ban {
  readonly what: string
  readonly code: RegExp
}

const CLOCK: Ban = {
  what: 'a clock',
  code: /\bnew\s+Date\b|\bDate\s*\(|\bDate\.now\b|\bperformance\.now\b|\bprocess\.(?:hrtime|uptime)\b|\bTemporal\.Now\b/,
}
const RANDOMNESS: Ban = {
  what: 'randomness',
  code: /\bMath\.random\b|\brandom(?:Bytes|UUID|UUIDv7|Int|Fill|FillSync)\b|\bgetRandomValues\b/,
}
const TIMERS: Ban = {
  what: 'a timer',
  code: /\b(?:setTimeout|setInterval|setImmediate|queueMicrotask)\b|\bprocess\.nextTick\b|\bAtomics\.wait(?:Async)?\b/,
}
const PROMISES: Ban = { what: 'a promise', code: /\basync\b|\bawait\b|\bPromise\b/ }

const used = (file: SourceFile, bans: readonly Ban[]): string[] =>
  bans.filter(({ code }) => code.test(file.code)).map(({ what }) => `${file.path} uses ${what}`)

/** Jobs that only `src/ipc` does. */
const IPC_JOBS: readonly Ban[] = [
  { what: '.pipe() instead of ipc/splice.ts', code: /\.pipe\(/ },
  { what: 'new TLSSocket instead of ipc/tls.ts', code: /\bnew\s+(?:\w+\.)?TLSSocket\b/ },
  { what: 'spawn(process.execPath) instead of ipc/child.ts', code: /\bspawn\(\s*process\.execPath\b/ },
]

/** Files that do such a job themselves, each with its reason. */
export const IPC_EXCEPTIONS: Readonly<Record<string, string>> = {
  'src/cli/up/up-detached.ts': 'starts the region itself, which outlives the command and has no supervisor',
}

export const ipcProblems = (file: SourceFile): string[] =>
  file.path.startsWith('src/ipc/') || isTest(file.path) ? [] : used(file, IPC_JOBS)

/** Imports of packages and Node modules that are not in the list. */
const importedBesides = (file: SourceFile, allowed: readonly string[]): string[] =>
  file.imports
    .filter((specifier) => !specifier.startsWith('.') && !allowed.includes(specifier))
    .map((specifier) => `${file.path} imports ${specifier}`)

/** Pure files of `system`: the base class of errors, and the loaders of the libraries for compression and checksums. */
const PURE_SYSTEM_FILES = ['../system/coded-error.ts', '../system/crc32-library.ts', '../system/ffi.ts']

/** `src/protocol` is pure and synchronous: the same input always gives the same output. */
export const pureProblems = (file: SourceFile): string[] => [
  ...importedBesides(file, ['node:zlib', 'node:crypto']),
  ...file.imports
    .filter((specifier) => specifier.startsWith('../system/') && !PURE_SYSTEM_FILES.includes(specifier))
    .map((specifier) => `${file.path} imports ${specifier}`),
  ...used(file, [CLOCK, RANDOMNESS, TIMERS, PROMISES]),
]

/** Modules of Node that only compute: they use no clock, timer, socket, file, thread or process. */
const COMPUTING = ['node:zlib', 'node:crypto', 'node:buffer', 'node:assert', 'node:util']

/**
 * The storage node and the driver get clock, randomness, disk and network as arguments, so that the simulator can provide
 * them. Promises are permitted for the control operations of the driver.
 */
export const coreProblems = (file: SourceFile): string[] => [
  ...importedBesides(file, COMPUTING),
  ...used(file, [CLOCK, RANDOMNESS, TIMERS]),
]

/** Files that provide the real clock, disk and network are recognised by their names. */
export const isShell = (path: string): boolean =>
  /(?:^|\/)(?:[^/]*-node|real-[^/]*|tcp-[^/]*|(?:[^/]*-)?main|[^/]*worker[^/]*|[^/]*sqlite[^/]*)\.ts$/.test(path)

const NO_SUBJECT = /(?:^|[-_.])(?:utils?|helpers?|common|misc)(?:[-_.]|$)/i

/** Parts of a path that name no subject. */
export const namesWithoutSubject = (path: string): string[] => path.split('/').filter((name) => NO_SUBJECT.test(name))
