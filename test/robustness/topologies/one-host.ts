/** A region on this machine, with one storage copy and no cluster. Its processes can stop at failpoints. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { RegionHome } from '../../support/region/region-home.ts'
import type { Topology } from '../scenario.ts'

export class OneHost implements Topology {
  readonly home: RegionHome
  /** The directory of `stop-at-failpoint.ts`. */
  readonly failpoints: string

  private constructor(home: RegionHome) {
    this.home = home
    this.failpoints = join(home.root, 'failpoints')
    const preload = import.meta.resolve('../faults/stop-at-failpoint.ts')
    home.environment.NODE_OPTIONS = `--import=${preload}?directory=${encodeURIComponent(this.failpoints)}`
  }

  static async create(): Promise<OneHost> {
    return new OneHost(await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '256']))
  }

  async start(): Promise<void> {
    await this.home.up()
    await this.home.succeeds('failure-detection', 'shared')
    mkdirSync(this.failpoints)
  }

  recovered(): Promise<unknown> {
    return this.home.status()
  }

  logs(): string {
    return this.home.logs()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.home[Symbol.asyncDispose]()
  }
}
