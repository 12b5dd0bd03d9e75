import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { until } from '../../test/support/harness/waiting.ts'
import { isAlive } from '../system/process/process-identity.ts'
import { GatewayProcess } from './gateway-process.ts'
import { createHome, homeAt } from './home/home.ts'
import { isFree } from './machine/addresses.ts'
import { type ListedProcess, ProcessList } from './processes/process-list.ts'

const root = mkdtempSync(join(tmpdir(), 'borealis-gateway-'))
const home = homeAt(root)
const ADDRESS = `127.${64 + (process.pid % 64)}.${(process.pid >> 6) % 256}.77`
const PORT = 15_477
const LIMITS = { checkMs: 100, silentMsMax: 1500, startSilentMsMax: 30_000, addressInUseMsMax: 300 }

describe('the gateway process', () => {
  const said: string[] = []
  const inUse: string[] = []
  let gateway: GatewayProcess

  before(async () => {
    createHome(home)
    const options = {
      home,
      list: new ProcessList(home.state),
      remaining: [],
      say: (line: string) => void said.push(line),
      onAddressInUse: (address: string) => void inUse.push(address),
    }
    gateway = new GatewayProcess(options, () => LIMITS)
    await gateway.configure([])
  })
  after(async () => {
    await gateway.stop()
    rmSync(root, { recursive: true })
  })

  const listed = (): ListedProcess => {
    const [only] = ProcessList.read(home.state)
    assert(only !== undefined)
    return only
  }
  const endpoint = { name: 'demo.cluster-ro', listen: { address: ADDRESS, port: PORT }, members: [] }

  it('reports the address of an endpoint when another program continues to listen there', async () => {
    const other = createServer().listen(PORT, ADDRESS)
    await once(other, 'listening')
    await gateway.configure([endpoint])
    await until('the address is reported', () => inUse.length > 0)
    assert.equal(inUse[0], ADDRESS)
    assert.match(said[0] ?? '', /^endpoint demo\.cluster-ro: .*EADDRINUSE/)
    other.close()
    await until('the endpoint listens', async () => !(await isFree(ADDRESS, PORT)))
  })

  it('is restarted when it hangs', async () => {
    const before = listed()
    process.kill(before.pid, 'SIGSTOP')
    await until('another process runs', () => listed().pid !== before.pid)
    assert.equal(isAlive(before), false)
    assert(said.some((line) => line.startsWith('gateway: no report for')))
    await until('the endpoint listens again', async () => !(await isFree(ADDRESS, PORT)))
    assert.match(readFileSync(home.state, 'utf8'), /"kind": "gateway"/)
  })
})
