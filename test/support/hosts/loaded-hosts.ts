/** A suite whose tests share a region of several hosts, with the ledger running on its cluster `demo`. */
import { after, afterEach, before, type TestContext } from 'node:test'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { whyNoMount } from '../filesystem/fuse-mounts.ts'
import { type HostsLedger, startLedger } from './hosts-ledger.ts'
import { HostsRegion, isComplete, type RegionHost } from './hosts-region.ts'
import { networkProblem } from './network.ts'

/** The reason to skip such a suite; false if there is none. */
export const hostsProblem = async (): Promise<string | false> => whyNoMount() ?? networkProblem()

export const writerOf = ({ instances }: RegionStatus, cluster = 'demo') =>
  instances.find((each) => each.cluster === cluster && each.role === 'writer')!

/** Prints the region's logs if the test fails, also after the region was disposed. */
export const logOnFailure = (test: TestContext, region: HostsRegion): void =>
  test.after(() => test.passed || console.log(region.logs()))

/** Creates machines that last until the calling suite ends, and whose logs are printed after each failed test. */
export async function suiteHosts(...options: Parameters<typeof HostsRegion.create>): Promise<HostsRegion> {
  const region = await HostsRegion.create(...options)
  afterEach((test) => test.passed || console.log(region.logs()))
  after(() => region[Symbol.asyncDispose]())
  return region
}

export class LoadedHosts {
  region!: HostsRegion
  ledger!: HostsLedger
  /** The hosts that belong to the region, and have clients. */
  members: readonly RegionHost[] = []

  /**
   * Call it in a suite. The region begins on the first machine.
   * @param demo the arguments with which `up` creates the cluster, or a function that starts the region and creates it
   */
  constructor(machines: number, demo: readonly string[] | ((first: RegionHost) => Promise<void>) = ['--readers', '1']) {
    before(async () => {
      this.region = await HostsRegion.create(machines)
      this.members = [this.region.host(1)]
      await (typeof demo === 'function' ? demo(this.region.host(1)) : this.region.host(1).up(...demo))
      this.ledger = await startLedger(this.region.host(1))
    })
    afterEach((context) => {
      const test = context as TestContext
      test.diagnostic(`longest time without a commit: ${Math.round(this.ledger.longestGapMs)} ms`)
      this.ledger.longestGapMs = 0
      if (!test.passed) console.log(this.region.logs())
    })
    after(() => this.region?.[Symbol.asyncDispose]())
  }

  async grow(count: number): Promise<RegionStatus> {
    this.members = this.region.hosts.slice(0, count)
    const status = await this.region.grow(this.members.slice(1))
    this.ledger.runOn(...this.members.slice(1))
    return status
  }

  othersThan(...hosts: readonly RegionHost[]): RegionHost[] {
    return this.members.filter((each) => !hosts.includes(each))
  }

  complete(): Promise<RegionStatus> {
    return this.members[0]!.statusWhen('the region is complete', isComplete)
  }

  async writerHost(): Promise<RegionHost> {
    return this.region.host(writerOf(await this.complete()).machine)
  }

  /** Waits until another host has the writer, and the clients of the remaining hosts write. */
  async survives(...lost: readonly RegionHost[]): Promise<void> {
    const others = this.othersThan(...lost)
    const isElsewhere = (status: RegionStatus) => !lost.includes(this.region.host(writerOf(status).machine))
    await others[0]!.statusWhen('the writer is elsewhere', isElsewhere)
    await this.ledger.progress(...others)
  }

  /** Waits until everything runs and all clients write, and checks the ledger. */
  async recovers(): Promise<void> {
    await this.complete()
    await this.ledger.progress(...this.members)
    await this.ledger.check(this.members.at(-1)!)
  }
}
