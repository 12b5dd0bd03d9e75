// e2e: release, alone
/** Three hosts on a machine that other programs keep busy (docs/use/failover.md#busy-hosts). */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { describe, it } from 'node:test'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { pause } from '../../support/harness/waiting.ts'
import { hostsProblem, LoadedHosts, writerOf } from '../../support/hosts/loaded-hosts.ts'

const BUSY_MS = Number(process.env.BOREALIS_BUSY_MS ?? 30_000)
const PROCESSES_PER_CPU = 35

/**
 * Runs busy processes for `BUSY_MS`. Each has a session of its own, as do the processes of a region: a kernel with autogroups
 * shares CPU time between sessions.
 */
async function keepBusy(meanwhile: () => Promise<unknown> = async () => {}): Promise<void> {
  const loop = ['--pdeathsig', 'KILL', 'sh', '-c', 'while :; do :; done']
  const processes = Array.from({ length: PROCESSES_PER_CPU * availableParallelism() }, () =>
    spawn('setpriv', loop, { stdio: 'ignore', detached: true }),
  )
  const work = meanwhile()
  work.catch(() => {})
  await pause(BUSY_MS)
  await Promise.all(processes.map((each) => each.kill('SIGKILL') && once(each, 'exit')))
  await work
}

/** What a failover, a restart or a takeover would change. */
const identityOf = ({ instances, machines }: RegionStatus) => ({
  instances: instances.map(({ name, role, pid, enginePid }) => ({ name, role, pid, enginePid })),
  manager: machines.find(({ manager }) => manager === 'active')?.name,
})

describe('a busy machine', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(3)
  const borealis = (...args: string[]) => hosts.region.host(1).borealis(...args)
  const takeovers = () =>
    hosts.region.hosts.flatMap(({ home }) => home.logs().match(/(?<=^\S+Z )host-\d+ is the active manager$/gm) ?? [])

  it('passes the preset of a single machine on to hosts that join', async () => {
    assert.match(await borealis('failure-detection'), /^failure detection: dedicated/)
    await assert.rejects(borealis('failure-detection', 'slow'), /must be dedicated or shared/)
    await borealis('failure-detection', 'shared')
    await hosts.grow(3)
    assert.match(await hosts.region.host(3).borealis('status'), /^failure detection: shared/m)
  })

  it('causes no failover with the preset `shared`', async () => {
    const before = [identityOf(await hosts.complete()), takeovers().length]
    await keepBusy()
    await hosts.recovers()
    assert.deepEqual([identityOf(await hosts.complete()), takeovers().length], before)
  })

  it('lets a new writer wait for the long lease of one that is cut off, and refuses a change meanwhile', async () => {
    const lost = await hosts.writerHost()
    await hosts.region.network.cut(lost.machine)
    await hosts.survives(lost)
    const other = hosts.othersThan(lost)[0]!
    await assert.rejects(other.borealis('failure-detection', 'dedicated'), /does not respond/)
    await hosts.region.network.heal()
    await hosts.recovers()
  })

  it('returns to the preset `dedicated` without a restart', async () => {
    const before = identityOf(await hosts.complete())
    assert.match(await borealis('failure-detection', 'dedicated'), /longer leases have not ended.*: dedicated/s)
    const status = await hosts.complete()
    assert.deepEqual(status.failureDetection, { preset: 'dedicated', waitingFor: null })
    assert.deepEqual(identityOf(status), before)
  })

  it('recovers without help with the preset `dedicated`, also from a crash of its writer', async (context) => {
    const { pid } = writerOf(await hosts.complete())
    const before = takeovers().length
    await keepBusy(async () => process.kill(pid!, 'SIGKILL'))
    await hosts.recovers()
    context.diagnostic(`changes of the manager: ${takeovers().length - before}`)
  })

  it('lets `up --detach` say that a cluster cannot open, which fails no instance', async () => {
    for (const zone of ['a', 'b']) await borealis('fault', 'cut', zone, '--seconds', '600')
    await hosts.region.host(1).statusWhen('the writer has ended', (status) => writerOf(status).state !== 'available')
    await assert.rejects(hosts.region.host(2).up(), /cluster demo (is not open|cannot open)/)
    assert.notEqual(writerOf(await hosts.region.host(1).home.status()).state, 'failed')
    await borealis('fault', 'heal')
    await hosts.recovers()
  })
})
