import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { until } from '../../test/support/harness/waiting.ts'
import { createMemberHome, machineAt } from '../../test/support/hosts/machines.ts'
import { freePort } from '../../test/support/storage/process-fleet.ts'
import { connectLocally } from '../ipc/local-stream.ts'
import { socketOf } from '../ipc/socket.ts'
import { identify } from '../system/process/process-identity.ts'
import { readMembership } from './peers/membership.ts'
import { ProcessList } from './processes/process-list.ts'
import { RelayProcess } from './relay-process.ts'

const NODE = '127.0.0.1:20001'
const self = machineAt(1, '127.0.0.1', await freePort())
const home = createMemberHome(mkdtempSync(join(tmpdir(), 'borealis-relay-')), self, [self])
const membership = readMembership(home)

describe('the relay process', () => {
  const said: string[] = []
  const relay = new RelayProcess({
    home,
    list: new ProcessList(home.state),
    remaining: [],
    say: (line) => void said.push(line),
  })
  after(async () => {
    await relay.stop()
    rmSync(home.root, { recursive: true })
  })

  const pid = (): number | undefined => ProcessList.read(home.state)[0]?.pid
  function listens(): boolean {
    try {
      connectLocally(socketOf(home.sockets, NODE)).destroy()
      return true
    } catch {
      return false
    }
  }

  it('starts with the routes that the host had before', async () => {
    await relay.configureRoutes({ nodes: [{ address: NODE, machine: 'host-2' }], instances: [] })
    await relay.update(membership)
    await until('it listens', listens)
  })

  it('refuses routes to other addresses than loopback ones', async () => {
    const instances = [{ address: '10.0.0.1', ports: [22], machine: 'host-1' }]
    await assert.rejects(relay.configureRoutes({ nodes: [], instances }), /must be a loopback address/)
    assert(listens())
  })

  it('leaves reserved addresses alone', async () => {
    relay.reserve('zone a', [NODE])
    await until('it gives the address up', () => !listens())
    relay.release('zone a')
    await until('it listens again', listens)
  })

  for (const signal of ['SIGKILL', 'SIGSTOP'])
    it(`is restarted after ${signal}`, async () => {
      const before = pid() as number
      process.kill(before, signal)
      await until('another one listens', () => ![before, undefined].includes(pid()) && listens(), 90_000)
      assert.equal(identify(before), undefined)
    })

  it('keeps its settings when their file is damaged, and reports that', async () => {
    writeFileSync(join(home.peers, 'routes.json'), '{')
    await relay.reload()
    await until('it is reported', () => said.some((line) => /^relay: its settings cannot be used/.test(line)))
    assert(listens())
  })

  it('ends when the region has a single host again', async () => {
    const before = pid() as number
    await relay.update(undefined)
    assert.equal(identify(before), undefined)
    assert.deepEqual(ProcessList.read(home.state), [])
  })
})
