import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { describe, it, type TestContext } from 'node:test'
import { reportOf, seenInstance } from '../../../test/support/fakes/cluster-records.ts'
import { pause, until } from '../../../test/support/harness/waiting.ts'
import type { HostAgent, HostEvent } from '../../host/interface/host-agent.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import { Machines } from '../../host/machines.ts'
import { SINGLE_MACHINE } from '../../host/peers/machine.ts'
import { AgentUnreachable } from '../../host/remote/remote-agent.ts'
import type { Preset, Stage } from '../../instance/failure-detection/timeouts.ts'
import { FailureDetection } from './failure-detection.ts'

const LEASES_END_MS = 600

class Host {
  stage: Stage = 'dedicated'
  /** When it last stopped giving out long leases. */
  leftSharedAtMs = Number.NEGATIVE_INFINITY
  is: 'up' | 'silent' | 'older' = 'up'
  /** Makes the host silent instead of accepting this stage. */
  failsAt: Stage | undefined
  readonly listeners = new Set<(event: HostEvent) => void>()

  become(state: Host['is']): void {
    this.is = state
    const event =
      state === 'silent' ? { event: state } : { event: 'state' as const, instances: [], zones: [], addresses: [] }
    for (const listener of this.listeners) listener(event)
  }
}

/** Three hosts, which check with each request that no lease can outlast the wait of another host. */
function createRegion(context: TestContext) {
  const database = new DatabaseSync(':memory:')
  const hosts = [new Host(), new Host(), new Host()] as const
  const violations: string[] = []
  const setStage = async (host: Host, stage: Stage): Promise<null> => {
    if (host.failsAt === stage) host.become('silent')
    if (host.is === 'silent') throw new AgentUnreachable()
    if (host.is === 'older')
      throw new Error('the agent has no operation "setFailureDetection": upgrade Borealis on its host')
    if (host.stage === 'shared') host.leftSharedAtMs = performance.now()
    host.stage = stage
    const isLong = (each: Host) => each.stage === 'shared' || performance.now() - each.leftSharedAtMs < LEASES_END_MS
    if (hosts.some(isLong) && hosts.some((each) => each.stage === 'dedicated')) violations.push(stages())
    return null
  }
  const stages = (): string => hosts.map(({ stage }) => stage).join(' ')
  const agentOf = (host: Host) =>
    ({
      request: (_: string, { stage }: { stage: Stage }) => setStage(host, stage),
      subscribe: (listener: (event: HostEvent) => void) => {
        host.listeners.add(listener)
        host.become(host.is)
        return () => host.listeners.delete(listener)
      },
    }) as unknown as HostAgent
  const startManager = (records = database) => {
    const machines = new Machines({
      self: 'host-1',
      machines: hosts.map((_, i) => ({ ...SINGLE_MACHINE, name: `host-${i + 1}` })),
      connect: ({ name }) => agentOf(hosts[Number(name.at(-1)) - 1]!),
    })
    const options = { machines, ownStage: hosts[0].stage, hasLeases: true, leasesEndMs: LEASES_END_MS, say: () => {} }
    const detection = new FailureDetection({ ...options, database: records })
    const stopped = new AbortController()
    detection.start(stopped.signal)
    context.after(() => stopped.abort())
    const change = (preset: Preset, instances: ObservedInstance[] = []) =>
      detection.change(preset, instances, () => {}, stopped.signal)
    return { detection, change, stop: () => stopped.abort() }
  }
  context.after(() => assert.deepEqual(violations, []))
  return { hosts, stages, startManager }
}

describe('a change of failure detection', () => {
  it('reaches all hosts, and shortens the waits only after the long leases have ended', async (context) => {
    const { stages, startManager } = createRegion(context)
    const { change } = startManager()
    for (const preset of ['shared', 'dedicated'] as const) {
      await change(preset)
      assert.equal(stages(), `${preset} ${preset} ${preset}`)
    }
  })

  it('is refused while a host is unresponsive, or a host or an instance is older', async (context) => {
    const { hosts, stages, startManager } = createRegion(context)
    const { change, detection } = startManager()
    hosts[1].become('silent')
    await assert.rejects(change('shared'), /host-2 does not respond/)
    hosts[1].become('older')
    await assert.rejects(change('shared'), /host-2 runs an older version/)
    assert.deepEqual(detection.problemsOf('host-2'), [])
    await detection.checkStart('host-2')
    hosts[1].become('up')
    const older = seenInstance(reportOf('demo-1', { hasPresets: false }))
    await assert.rejects(change('shared', [older]), /demo-1 runs an older version/)
    await assert.rejects(change('fast' as Preset), /preset/)
    assert.deepEqual([stages(), detection.setting.preset], ['dedicated dedicated dedicated', 'dedicated'])
  })

  it('waits for a host that is lost meanwhile, also under the next manager', async (context) => {
    const { hosts, stages, startManager } = createRegion(context)
    for (const [from, to] of [
      ['dedicated', 'shared'],
      ['shared', 'dedicated'],
    ] as const) {
      hosts[2].failsAt = 'changing'
      const first = startManager()
      first.change(to).catch(() => {})
      await until('the change has begun', () => stages() === `changing changing ${from}`)
      first.stop()
      const next = startManager()
      await pause(2 * LEASES_END_MS)
      assert.match(next.detection.waitingFor ?? '', /host-3 does not respond/)
      hosts[2].failsAt = undefined
      hosts[2].become('up')
      await until('the change is complete', () => stages() === `${to} ${to} ${to}`)
      next.stop()
    }
  })

  it('lets no instance start on a host that has returned with an older version', async (context) => {
    const { hosts, startManager } = createRegion(context)
    const { change, detection } = startManager()
    await change('shared')
    hosts[1].become('older')
    await assert.rejects(detection.checkStart('host-2'), /host-2 runs an older version/)
    await detection.checkStart('host-3')
  })

  it('is undone safely by records from before it', async (context) => {
    const { stages, startManager } = createRegion(context)
    const first = startManager()
    await first.change('shared')
    first.stop()
    startManager(new DatabaseSync(':memory:'))
    await until('the hosts follow the records', () => stages() === 'dedicated dedicated dedicated')
  })
})
