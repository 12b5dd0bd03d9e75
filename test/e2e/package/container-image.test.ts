// e2e: 900 s, release, alone
/**
 * Builds the image of the `Dockerfile` and runs it, without a container engine: Debian's packages are the base, and namespaces
 * are the containers. They have the privileges that Docker gives by default.
 *
 *   node_modules/.bin/node test/e2e/package/container-image.test.ts [--keep FOLDER [--built]]
 *
 * `--built` uses the image that an earlier run has kept.
 *
 * Needs root, `debootstrap`, and the registries of Debian and npm.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { childrenOf } from '../../../src/system/process/processes.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { endWithUs } from '../../support/harness/child-processes.ts'

const ROOT = join(import.meta.dirname, '../../..')
const SUITE = 'bookworm'
/** The certificates that Node accepts in addition to its own, if this machine has such a setting. */
const CERTIFICATES = process.env.NODE_EXTRA_CA_CERTS
const START_MS_MAX = 180_000

const run = (command: readonly string[], input?: string): string => {
  const [program = '', ...args] = command
  return execFileSync(program, args, { encoding: 'utf8', stdio: ['pipe', 'pipe', 'inherit'], input })
}

// -------------------------------------------------------------- containers

/** https://docs.docker.com/engine/security/#linux-kernel-capabilities */
const CAPABILITIES =
  'chown dac_override fowner fsetid kill setgid setuid setpcap net_bind_service net_raw sys_chroot mknod audit_write setfcap'

interface ContainerOptions {
  readonly environment?: Readonly<Record<string, string>>
  /** As with `--device /dev/fuse --cap-add SYS_ADMIN`. */
  readonly canMount?: boolean
  /** Uses the machine's network, for the registries. */
  readonly hasNetwork?: boolean
}

/** $0 is the root of the container; the command follows. */
const ENTER = `set -e
mount --make-rprivate /
mount --bind "$0" "$0"
cd "$0"
mkdir -p proc dev sys .before
mount -t proc proc proc
mount -t tmpfs -o mode=755 dev dev
mkdir dev/shm && mount -t tmpfs -o size=64m shm dev/shm
for device in $DEVICES; do touch dev/$device && mount --bind /dev/$device dev/$device; done
ln -s /proc/self/fd dev/fd
[ -n "$HAS_NETWORK" ] || ip link set lo up
pivot_root . .before
umount -l .before
exec /usr/bin/setpriv --bounding-set "$BOUNDS" --inh-caps "$BOUNDS" -- "$@"`

/** @returns the command that runs another one in a container */
function inContainer(root: string, command: readonly string[], options: ContainerOptions = {}): readonly string[] {
  const { environment = {}, canMount = false, hasNetwork = false } = options
  const capabilities = [...CAPABILITIES.split(' '), ...(canMount ? ['sys_admin'] : [])].map((name) => `+${name}`)
  const devices = ['null', 'zero', 'full', 'random', 'urandom', 'tty', ...(canMount ? ['fuse'] : [])]
  const variables = Object.entries(environment).map(([name, value]) => `${name}=${value}`)
  return [
    ...['env', `DEVICES=${devices.join(' ')}`, `BOUNDS=${['-all', ...capabilities].join(',')}`],
    ...(hasNetwork ? ['HAS_NETWORK=1'] : []),
    ...['unshare', '--mount', '--pid', '--ipc', '--uts', '--fork', '--kill-child', ...(hasNetwork ? [] : ['--net'])],
    ...['sh', '-c', ENTER, root, '/usr/bin/env', '-i', ...variables, ...command],
  ]
}

// -------------------------------------------------------------- the image

/** What the image `node:22-bookworm-slim` contains: Debian, and Node in /usr/local. */
function createBase(root: string): void {
  // What it mounts disappears with its namespace.
  run(['unshare', '--mount', 'debootstrap', '--variant=minbase', SUITE, root])
  const node = realpathSync(run(['sh', '-c', 'command -v node']).trim())
  const npm = dirname(dirname(realpathSync(run(['sh', '-c', 'command -v npm']).trim())))
  cpSync(node, join(root, 'usr/local/bin/node'))
  cpSync(npm, join(root, 'usr/local/lib/node_modules/npm'), { recursive: true })
  for (const name of ['npm', 'npx'])
    run(['ln', '-s', `../lib/node_modules/npm/bin/${name}-cli.js`, join(root, 'usr/local/bin', name)])
  // npm reaches its registry as on this machine.
  cpSync('/etc/resolv.conf', join(root, 'etc/resolv.conf'), { dereference: true })
  if (CERTIFICATES !== undefined) {
    mkdirSync(join(root, dirname(CERTIFICATES)), { recursive: true })
    cpSync(CERTIFICATES, join(root, CERTIFICATES), { dereference: true })
  }
}

interface Image {
  readonly root: string
  readonly environment: Readonly<Record<string, string>>
  readonly command: readonly string[]
}

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** The instructions that the `Dockerfile` uses. Anything else is an error. */
function build(folder: string, isBuilt: boolean): Image {
  const text = readFileSync(join(ROOT, 'Dockerfile'), 'utf8')
  const lines = text
    .replace(/^#.*\n/gm, '')
    .replace(/\\\n/g, ' ')
    .split('\n')
    .filter((line) => line.trim() !== '')
  const base = join(folder, 'base')
  const stages = new Map<string, string>()
  let root = ''
  let workdir = '/'
  let environment: Record<string, string> = {}
  let command: readonly string[] = []
  for (const line of lines) {
    if (!isBuilt) console.log(line)
    const [, instruction = '', rest = ''] = /^(\w+)\s+(.*)$/.exec(line) ?? []
    switch (instruction) {
      case 'FROM': {
        const [, image = '', name = 'last'] = /^(\S+)(?: AS (\S+))?$/.exec(rest) ?? []
        const from = stages.get(image) ?? base
        assert(from !== base || image === `node:22-${SUITE}-slim`, image)
        if (!existsSync(base)) createBase(base)
        root = join(folder, name)
        stages.set(name, root)
        if (!isBuilt) run(['cp', '--archive', '--reflink=auto', from, root])
        ;[workdir, environment] = ['/', { PATH }]
        break
      }
      case 'COPY': {
        if (isBuilt) break
        const [, stage, from = '', to = ''] = /^(?:--from=(\S+) )?(\S+) (\S+)$/.exec(rest) ?? []
        mkdirSync(join(root, dirname(to)), { recursive: true })
        // The files of the next commit, as `.dockerignore` leaves out the rest.
        if (stage === undefined)
          run([
            'sh',
            '-c',
            `mkdir "$1" && git ls-files -co --exclude-standard | while read -r f; do [ ! -e "$f" ] || echo "$f"; done | tar c -T - | tar x -C "$1"`,
            'sh',
            join(root, to),
          ])
        else run(['cp', '--archive', join(stages.get(stage) ?? '', from), join(root, to)])
        break
      }
      case 'WORKDIR':
        workdir = rest
        break
      case 'ENV':
        for (const [, name = '', value = ''] of rest.matchAll(/(\w+)=(\S+)/g))
          environment[name] = value.replace(/\$(\w+)/g, (_, other: string) => environment[other] ?? '')
        break
      case 'RUN':
        if (isBuilt) break
        run(
          inContainer(root, ['sh', '-c', `cd ${workdir} && ${rest}`], {
            environment:
              CERTIFICATES === undefined ? environment : { ...environment, NODE_EXTRA_CA_CERTS: CERTIFICATES },
            hasNetwork: true,
          }),
        )
        break
      case 'CMD':
        command = JSON.parse(rest)
        break
      case 'VOLUME':
      case 'EXPOSE':
        break
      default:
        assert.fail(`${instruction} is not supported here`)
    }
  }
  return { root, environment, command }
}

// -------------------------------------------------------------- containers that run

class Container {
  readonly #image: Image
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>
  output = ''

  /** Starts the image's own command. */
  constructor(image: Image, canMount: boolean) {
    this.#image = image
    const [program = '', ...args] = inContainer(image.root, image.command, { ...image, canMount })
    this.#child = endWithUs(spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], cwd: '/' }))
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.on('data', (data) => {
        this.output += data
      })
    this.#ended = once(this.#child, 'close')
  }

  /** Resolves when its output has the text. */
  async prints(text: string): Promise<void> {
    for (const end = performance.now() + START_MS_MAX; !this.output.includes(text); await pause(100))
      assert(this.#child.exitCode === null && performance.now() < end, this.output)
  }

  /** Its first process, as this machine sees it. */
  get #pid(): number {
    return childrenOf(this.#child.pid ?? 0)[0] ?? 0
  }

  /** As `docker exec`. @returns the output */
  execute(...command: readonly string[]): string {
    const variables = Object.entries(this.#image.environment).map(([name, value]) => `${name}=${value}`)
    const enter = [
      'nsenter',
      '--target',
      `${this.#pid}`,
      '--mount',
      '--pid',
      '--net',
      '--ipc',
      '--uts',
      '--root',
      '--wd',
    ]
    return run([...enter, 'env', '-i', ...variables, ...command]).trim()
  }

  /** As `docker stop`. @returns the exit status */
  async stop(): Promise<number | null> {
    process.kill(this.#pid, 'SIGTERM')
    return this.ended()
  }

  async ended(): Promise<number | null> {
    await this.#ended
    return this.#child.exitCode
  }
}

/** A test of a project that uses the library, without a test runner. */
const LIBRARY_USER = `
const { startCluster } = require('borealis')
const { execFileSync } = require('node:child_process')
startCluster().then(async (db) => {
  const query = (sql) => execFileSync('psql', [db.url, '-Atc', sql], { encoding: 'utf8' }).trim()
  query('CREATE TABLE kept AS SELECT 1')
  await db.snapshot()
  query('DROP TABLE kept')
  await db.reset()
  console.log(db.storage, query('SELECT count(*) FROM kept'))
  await db.stop()
})`

const libraryUser = (image: Image): Image => ({
  ...image,
  environment: { ...image.environment, NODE_PATH: '/opt/borealis/lib/node_modules' },
  command: ['node', '-e', LIBRARY_USER],
})

/** Starts a region twice. */
async function keepsData(image: Image, canMount: boolean): Promise<void> {
  for (const expected of ['1', '2']) {
    const container = new Container(image, canMount)
    await container.prints('Ctrl-C stops it')
    const url = container.execute('borealis', 'cluster', 'url', 'demo')
    const published = url.replace(/@[^/]+/, '@localhost:5432')
    const sql =
      'CREATE TABLE IF NOT EXISTS starts (at timestamptz); INSERT INTO starts VALUES (now()); SELECT count(*) FROM starts'
    assert.equal(container.execute('psql', published, '-qAtc', sql), expected)
    assert.equal(container.output.includes('in ordinary directories'), !canMount)
    assert.equal(await container.stop(), 0)
  }
}

const PLAIN_HOME = '/var/lib/plain'

const CHECKS: Readonly<Record<string, (image: Image) => Promise<void>>> = {
  'with /dev/fuse, a region runs and keeps its data': (image) => keepsData(image, true),
  'without /dev/fuse, the same region says what is missing': async (image) => {
    const container = new Container(image, false)
    assert.equal(await container.ended(), 1)
    assert.match(container.output, /--device \/dev\/fuse --cap-add SYS_ADMIN/)
  },
  'without /dev/fuse, a new region runs and keeps its data in a folder': (image) =>
    keepsData({ ...image, environment: { ...image.environment, BOREALIS_HOME: PLAIN_HOME } }, false),
  'without /dev/fuse, tests get a database in a folder': async (image) => {
    const container = new Container(libraryUser(image), false)
    assert.equal(await container.ended(), 0, container.output)
    assert.match(container.output, /^folder 1$/m)
  },
  'with /dev/fuse, tests get a volume': async (image) => {
    const container = new Container(libraryUser(image), true)
    assert.equal(await container.ended(), 0, container.output)
    assert.match(container.output, /^volume 1$/m)
  },
}

const { values } = parseArgs({ options: { keep: { type: 'string' }, built: { type: 'boolean', default: false } } })
const skip =
  !values.built && spawnSync('debootstrap', ['--version']).error !== undefined && 'debootstrap is not installed'

it('the container image', { skip }, async (t) => {
  const folder = values.keep ?? mkdtempSync(join(tmpdir(), 'borealis-image-'))
  try {
    const image = build(folder, values.built)
    // Containers have no network. They use the engines of this machine, as if they had downloaded them.
    for (const home of ['var/lib/borealis', 'var/cache/borealis', PLAIN_HOME].map((path) => join(image.root, path))) {
      rmSync(home, { recursive: true, force: true })
      mkdirSync(home, { recursive: true })
      run(['cp', '--archive', enginesFolder(engineHome), home])
    }
    for (const [name, check] of Object.entries(CHECKS)) await t.test(name, () => check(image))
  } finally {
    if (values.keep === undefined) rmSync(folder, { recursive: true, force: true })
  }
})
