// e2e: always
/**
 * Repeatedly kills and freezes writers and storage processes under load. No acknowledged mini-transaction may be lost or torn,
 * on any copy and at any LSN.
 */
import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { VolumeError } from '../../../src/protocol/errors.ts'
import type { VolumeId } from '../../../src/protocol/lsn.ts'
import type { Fleet } from '../../../src/volume/tcp-fleet.ts'
import { someOf } from '../../support/harness/cases.ts'
import { pause, printedSeed, until } from '../../support/harness/waiting.ts'
import { type Acknowledged, Ledger, LedgerWriter } from '../../support/storage/ledger.ts'
import { checkLedger } from '../../support/storage/ledger-check.ts'
import { LedgerFollower } from '../../support/storage/ledger-follower.ts'
import { LEDGER_GEOMETRY } from '../../support/storage/ledger-image.ts'
import { type FleetProcess, type Layout, ProcessFleet } from '../../support/storage/process-fleet.ts'

/** The duration of the fault injection. Preparation and checks take about as long again. */
const CHAOS_MS = Number(process.env.BOREALIS_CHAOS_MS ?? 8_000)
const DOWN_MS_MAX = 1500

const FENCED = 3
/** The faults continue until the view was checked at this many read points. */
const POINTS_MIN = 21

/** Injects random faults into a fleet, and ends them after a while. */
class FaultInjection {
  readonly #fleet: ProcessFleet
  readonly #random: Random
  readonly #volume: VolumeId
  readonly #ledger: Ledger
  readonly #repairs = new Set<Promise<void>>()
  readonly counts = { writers: 0, fenced: 0, killed: 0, frozen: 0, zones: 0 }
  writer: LedgerWriter

  constructor(fleet: ProcessFleet, random: Random, volume: VolumeId, ledger: Ledger) {
    this.#fleet = fleet
    this.#random = random
    this.#volume = volume
    this.#ledger = ledger
    this.writer = this.#newWriter()
  }

  #newWriter(): LedgerWriter {
    return new LedgerWriter(this.#ledger, this.#fleet.registryPath, this.#volume)
  }

  async #killProcess(process: FleetProcess): Promise<void> {
    const downMs = this.#random.below(DOWN_MS_MAX)
    this.counts.killed++
    await process.kill()
    await pause(downMs)
    await process.start()
  }

  async #freezeProcess(process: FleetProcess): Promise<void> {
    this.counts.frozen++
    process.freeze()
    await pause(this.#random.below(DOWN_MS_MAX))
    process.thaw()
  }

  /** Remembers the end of a fault, which happens independently of other events. */
  #later(repair: Promise<void>): void {
    this.#repairs.add(repair)
    void repair.finally(() => this.#repairs.delete(repair))
  }

  async event(): Promise<void> {
    const up = this.#fleet.processes.filter((process) => process.isUp)
    const what = this.#random.weighted({ process: 4, freeze: 3, writer: 3, takeover: 1, zone: 1 })
    if (what === 'process' && up.length > 0) this.#later(this.#killProcess(this.#random.pick(up)))
    else if (what === 'freeze' && up.length > 0) this.#later(this.#freezeProcess(this.#random.pick(up)))
    else if (what === 'zone') {
      this.counts.zones++
      const zone = this.#random.pick(['a', 'b', 'c'])
      const extra = this.#random.pick(this.#fleet.processes)
      for (const process of new Set([...this.#fleet.processes.filter((each) => each.zone === zone), extra])) {
        if (process.isUp) this.#later(this.#killProcess(process))
      }
    } else if (what === 'writer') {
      this.counts.writers++
      await this.writer.kill()
      this.writer = this.#newWriter()
      await this.writer.opened()
    } else if (what === 'takeover') await this.#takeOver()
  }

  /** Another process opens the volume while its writer lives. */
  async #takeOver(): Promise<void> {
    const old = this.writer
    this.writer = this.#newWriter()
    await this.writer.opened()
    this.counts.fenced++
    assert.equal(await old.ended, FENCED, 'the old writer ends because it is fenced')
  }

  async settle(): Promise<void> {
    while (this.#repairs.size > 0) await Promise.all(this.#repairs)
    await this.#fleet.startAll()
    await this.writer.progress(100)
  }
}

/** Deletes history below a mini-transaction. @returns the first mini-transaction that is certainly kept */
async function collect(client: Fleet, volume: VolumeId, ledger: Ledger, kept: Acknowledged): Promise<number> {
  // Too many nodes may be down at the moment.
  await until('the history is collected', () => client.volumes.collect(volume, kept.lsn).catch(whenRetryable))
  const { cutoff } = await client.volumes.get(volume)
  return ledger.acknowledged.find(({ lsn }) => lsn >= cutoff)?.number ?? Number.MAX_SAFE_INTEGER
}

function whenRetryable(error: unknown): undefined {
  if (error instanceof VolumeError && error.retryable) return undefined
  throw error
}

async function run(layout: Layout, fleet: ProcessFleet, client: Fleet): Promise<void> {
  const seed = printedSeed(`kill, ${layout}`)
  const random = new Random(seed)
  const volume = await client.volumes.create(LEDGER_GEOMETRY)
  const ledger = new Ledger(seed)
  const faults = new FaultInjection(fleet, random, volume, ledger)
  await faults.writer.opened()
  await faults.writer.progress()
  const follower = new LedgerFollower(client, volume, ledger)
  const end = performance.now() + CHAOS_MS
  let oldest = 1
  const needsPoints = () => follower.points < POINTS_MIN && follower.problems.length === 0
  for (let events = 1; performance.now() < end || needsPoints(); events++) {
    await faults.event()
    await pause(random.below(400))
    // Sometimes deletes history, so that nodes merge and collect layers during the faults.
    if (events % 8 === 0)
      oldest = Math.max(oldest, await collect(client, volume, ledger, random.pick(ledger.acknowledged)))
  }
  await faults.settle()
  await follower.stop()
  await faults.writer.kill()
  assert.deepEqual(follower.problems, [])
  fleet.checkThatNoneStopped()
  const checked = await checkLedger(client, volume, ledger, random, oldest)
  const { points, refused } = follower
  console.log(
    JSON.stringify({ ...faults.counts, acknowledged: ledger.highest, found: checked.number, points, refused }),
  )
}

describe('a volume keeps all acknowledged writes when any process is killed or frozen', () => {
  const fleets: ProcessFleet[] = []
  after(() => Promise.all(fleets.map((fleet) => fleet.stop())))

  for (const layout of someOf(['nodes', 'zones'] as const, 1)) {
    it(layout === 'zones' ? 'three processes with two nodes each' : 'six processes with one node each', async () => {
      const fleet = await ProcessFleet.start(layout)
      fleets.push(fleet)
      await run(layout, fleet, fleet.client())
    })
  }
})
