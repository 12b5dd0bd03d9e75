/**
 * A process with the storage nodes of one zone, which share a thread:
 *
 *   node src/storage/zone/zone-main.ts --zone a --node a1=DIR:PORT --node a2=DIR:PORT [--host 127.0.0.1]
 *     [--sockets FOLDER] [--set NAME=NUMBER ...] [--control SOCKET] [--faults FILE] [--keys]
 *
 * A node has the address HOST:PORT, and listens on a Unix socket of that name in the folder `--sockets` (default: a folder of
 * the user). It does not listen on any network, so HOST is a loopback address.
 *
 * `--set` changes a setting of all nodes (`node-options.ts`). `--control` is a socket for commands, such as injected faults, and
 * `--faults` a file that keeps those until they expire (`real-zone-control.ts`). With `--keys`, the process first reads the data
 * keys of encrypted volumes from stdin (`key-board.ts`).
 *
 * Prints one line of JSON, {"ready":true,"zone","nodes":[{"node","address","incarnation"}]}, when all nodes listen; port 0 selects
 * a free one. SIGTERM and SIGINT shut the process down cleanly, with status 0. When a node fails, the process prints one line to
 * stderr and ends with status 1. Wrong usage is status 2.
 */
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { setFlagsFromString } from 'node:v8'
import { type NodeId, nodeId } from '../../protocol/lsn.ts'
import { logWithTime } from '../../system/log-line.ts'
import { messageOf, UsageError } from '../../system/user-error.ts'
import { nodeOptionsFrom } from '../context/node-options.ts'
import { KeyBoard, parseKeyTable } from './key-board.ts'
import { FaultBoard } from './node-faults.ts'
import { loadFaults, serveZone } from './real-zone-control.ts'
import { startNodeThread } from './worker-thread.ts'

const USAGE =
  'usage: zone-main.ts --zone ZONE --node NAME=FOLDER:PORT [--node ...] [--host IP] [--sockets FOLDER] [--set NAME=NUMBER ...] [--control SOCKET] [--faults FILE] [--keys]'

/** Nodes must not be reachable from other machines, because their connections are not authenticated across machines. */
const LOOPBACK = /^(127(\.\d{1,3}){3}|::1)$/

const STDIN = 0

interface NodeArgument {
  readonly node: NodeId
  readonly folder: string
  readonly port: number
}

/** NAME=FOLDER:PORT; the folder may contain both signs. */
function parseNode(text: string): NodeArgument {
  const match = /^([^=]+)=(.+):(\d{1,5})$/.exec(text)
  const [, name, folder, port] = match ?? []
  if (name === undefined || folder === undefined || Number(port) > 65_535) {
    throw new UsageError(`--node ${text} must have the form NAME=FOLDER:PORT`)
  }
  return { node: nodeId(name), folder, port: Number(port) }
}

/** The limit of this process, which Node has raised to the hard limit. */
const openFilesMax = (): number =>
  Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? Number.POSITIVE_INFINITY)

function parseArguments(args: readonly string[]) {
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        zone: { type: 'string' },
        node: { type: 'string', multiple: true },
        host: { type: 'string', default: '127.0.0.1' },
        sockets: { type: 'string' },
        set: { type: 'string', multiple: true, default: [] },
        control: { type: 'string' },
        faults: { type: 'string' },
        keys: { type: 'boolean', default: false },
        module: { type: 'string' },
      },
    })
    if (values.zone === undefined || values.node === undefined) throw new UsageError('--zone and --node are needed')
    if (!LOOPBACK.test(values.host)) throw new UsageError(`--host ${values.host} must be a loopback address`)
    const wanted = nodeOptionsFrom(values.set)
    // The other half is for connections, logs and new layers.
    const filesForEach = Math.floor(openFilesMax() / 2 / values.node.length)
    const options = { ...wanted, openLayersMax: Math.min(wanted.openLayersMax, filesForEach) }
    return { ...values, zone: values.zone, nodes: values.node.map(parseNode), options }
  } catch (error) {
    throw new UsageError(messageOf(error))
  }
}

/**
 * Heap size in MiB at which the first full garbage collection of the node thread begins. By default it begins at about 10 and
 * happens often: 20 to 26 times while a zone of two nodes receives 256 MB, and 5 times with this setting
 * (`npm run bench -- volume --quick --only stream`).
 */
const HEAP_BEFORE_COLLECTION = '--initial-old-space-size=64'

async function run(): Promise<void> {
  setFlagsFromString(HEAP_BEFORE_COLLECTION)
  const settings = parseArguments(process.argv.slice(2))
  const boards = new Map(settings.nodes.map(({ node }) => [node, new FaultBoard()]))
  if (settings.faults !== undefined) loadFaults(settings.faults, boards)
  const keys = new KeyBoard()
  if (settings.keys) keys.set(parseKeyTable(JSON.parse(readFileSync(STDIN, 'utf8'))))
  const { zone, host, sockets, module, options } = settings
  const thread = await startNodeThread({
    zone,
    nodes: settings.nodes.map((place) => ({ ...place, board: boards.get(place.node) as FaultBoard })),
    host,
    options,
    keys: keys.shared,
    ...(sockets === undefined ? {} : { sockets }),
    ...(module === undefined ? {} : { module }),
  })
  const stop = () => void thread.stop()
  process.on('SIGTERM', stop)
  process.on('SIGINT', stop)
  const nodes = thread.nodes.map((ready, i) => ({ node: settings.nodes[i]?.node as NodeId, ...ready }))
  const control =
    settings.control === undefined
      ? undefined
      : await serveZone(settings.control, settings.faults, boards, {
          report: () => ({ pid: process.pid, zone, nodes }),
          keys,
          crash: () => thread.crash(),
          stop,
          complain: (line) => complain(line, undefined),
        })
  process.stdout.write(`${JSON.stringify({ ready: true, zone, nodes })}\n`)
  const failure = await thread.ended
  if (failure !== undefined) {
    complain(failure.message, failure)
    process.exitCode = 1
  }
  await control?.close()
}

function complain(line: string, error: unknown): void {
  const detail = process.env.BOREALIS_DEBUG === '1' && error instanceof Error ? `\n${error.stack}` : ''
  logWithTime(`${line.split('\n', 1)[0]}${detail}`)
}

try {
  await run()
} catch (error) {
  complain(error instanceof UsageError ? `${error.message}; ${USAGE}` : messageOf(error), error)
  process.exitCode = error instanceof UsageError ? 2 : 1
}
