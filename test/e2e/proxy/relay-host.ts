/**
 * Supervises the relay of a home as an agent does, and nothing else:
 *
 *   node test/e2e/proxy/relay-host.ts HOME
 */
import { homeAt } from '../../../src/host/home/home.ts'
import { readMembership } from '../../../src/host/peers/membership.ts'
import { ProcessList } from '../../../src/host/processes/process-list.ts'
import { RelayProcess } from '../../../src/host/relay-process.ts'

const home = homeAt(process.argv[2] ?? '')
const remaining = ProcessList.read(home.state)
await new RelayProcess({ home, list: new ProcessList(home.state), remaining, say: console.log }).update(
  readMembership(home),
)
setInterval(() => {}, 60_000)
