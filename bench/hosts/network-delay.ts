/** Delays all packets between the hosts of a network, and measures the result. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { ipIn, type Network, type NetworkHost, runIn } from '../../test/support/hosts/network.ts'
import { median } from '../volume/samples.ts'

const PROGRAM = join(import.meta.dirname, 'switch-main.ts')
/** netem's default of 1000 would drop packets of bulk loads. */
const QUEUE_PACKETS = 100_000
const PINGS = 300

export interface NetworkDelay {
  readonly method: string
  /** The process that delays packets; none with netem. */
  readonly pids: readonly number[]
  /** The median of a TCP ping-pong between two hosts. */
  readonly roundTripMs: number
}

type Method = Omit<NetworkDelay, 'roundTripMs'>

const portsOf = ({ hosts }: Network): string[] => hosts.map((_, i) => `port${i + 1}`)

/** @returns undefined if the machine has no `tc` or its kernel no netem */
function useNetem(network: Network, delayUs: number): Promise<Method | undefined> {
  const lines = portsOf(network).map(
    (port) => `qdisc add dev ${port} root netem delay ${delayUs}us limit ${QUEUE_PACKETS}\n`,
  )
  return runIn(network.switch, ['tc', '-batch', '-'], { input: lines.join('') }).then(
    () => ({ method: 'netem', pids: [] }),
    () => undefined,
  )
}

/** Replaces the bridge with a process, which ends with the network. */
async function useSwitchProcess(network: Network, delayUs: number): Promise<Method> {
  await ipIn(
    network.switch,
    portsOf(network).map((port) => `link set ${port} nomaster`),
  )
  const node = [process.execPath, '--disable-warning=ExperimentalWarning']
  const [program, ...args] = network.switch.command([...node, PROGRAM, `${delayUs}`, `${network.hosts.length}`])
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  for await (const priority of createInterface({ input: child.stdout }))
    return { method: `a switch in a process with ${priority}`, pids: [child.pid as number] }
  throw new Error('the switch that delays packets did not start')
}

async function pingPong(from: NetworkHost, to: NetworkHost): Promise<number> {
  const server = createServer({ noDelay: true }, (socket) => socket.on('error', () => {}).pipe(socket))
  to.namespace.inside(() => server.listen(0))
  const client = from.connect(to.address, (server.address() as AddressInfo).port)
  const timesMs: number[] = []
  while (timesMs.length < PINGS) {
    const sentMs = performance.now()
    client.write('.')
    await once(client, 'data')
    timesMs.push(performance.now() - sentMs)
  }
  client.destroy()
  server.close()
  return median(timesMs)
}

/** The delay lasts as long as the network. Hosts must not be powered off afterwards. */
export async function delayNetwork(network: Network, roundTripUs: number): Promise<NetworkDelay> {
  const delayUs = Math.round(roundTripUs / 2)
  const method = (await useNetem(network, delayUs)) ?? (await useSwitchProcess(network, delayUs))
  return { ...method, roundTripMs: await pingPong(network.host(1), network.host(2)) }
}
