import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ENGINE, NAMES, PORT } from '../../../test/support/fakes/cluster-records.ts'
import { FakeRegion } from '../../../test/support/fakes/fake-region.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { DEFAULT_ENGINE } from '../../engine/engines.ts'
import type { FrontEndReport, FrontEndSettings } from '../../gateway/front-end-messages.ts'
import type { HostFrontEnd } from '../../host/interface/pause-operations.ts'
import { defaultClusterSettings, defaultInstanceSettings } from '../../records/settings/defaults.ts'
import { clusterEndpoints } from '../endpoints/region-endpoints.ts'
import { AutoPause, type PauseHosts } from './auto-pause.ts'

const [LATER_VERSION = ''] = DEFAULT_ENGINE.versions.upgradeTargets(ENGINE.engineVersion).map(({ name }) => name)
const IDLE_MS = 300_000
const SERVERLESS = { minAcu: 0, maxAcu: 2, secondsUntilAutoPause: IDLE_MS / 1000 }

/** Front ends that confirm every drain, and engines with the obstacles that a test sets. */
class FakePauseHosts implements PauseHosts {
  frontEnds: readonly FrontEndSettings[] = []
  /** What the writer's front end reports. */
  clients: Partial<FrontEndReport> = {}
  obstacles: () => readonly string[] = () => []

  configure(frontEnds: readonly HostFrontEnd[]): void {
    this.frontEnds = frontEnds.map(({ settings }) => settings)
  }

  reportOf(name: string): FrontEndReport | undefined {
    const { drain, role } = this.frontEnds.find((each) => each.name === name) ?? {}
    const drained = drain === undefined ? null : { drain, greeting: 'aGVsbG8=' }
    const unused = { name, problem: null, usage: '0', sessions: 0, silent: 0, waiting: 0, drained }
    return role && { ...unused, ...(role === 'writer' && this.clients) }
  }

  onReports(): void {}

  async findObstacles(): Promise<readonly string[]> {
    return this.obstacles()
  }
}

/** The cluster `demo` with a writer and a reader, and a clock that tests set. */
class Scene implements AsyncDisposable {
  readonly region: FakeRegion
  readonly hosts = new FakePauseHosts()
  isExported = false
  #auto: AutoPause
  #nowMs = 0

  private constructor(region: FakeRegion) {
    this.region = region
    this.#auto = this.#start()
  }

  static async start(readerClass = 'db.serverless'): Promise<Scene> {
    const region = await FakeRegion.start({ writesData: false })
    region.control.createCluster({
      ...{ name: 'demo', ...ENGINE, masterUser: 'boss', masterPassword: 'correct-horse', databaseName: null },
      ...{
        zones: null,
        storageKey: null,
        settings: { ...defaultClusterSettings(ENGINE, PORT), serverless: SERVERLESS },
      },
    })
    for (const [i, instanceClass] of ['db.serverless', readerClass].entries()) {
      const settings = { ...defaultInstanceSettings(ENGINE), instanceClass }
      region.control.createInstance({ name: `demo-${i + 1}`, cluster: 'demo', zone: null, settings })
    }
    await region.settled()
    const scene = new Scene(region)
    await scene.pass(0)
    return scene
  }

  #start(): AutoPause {
    const auto = new AutoPause({
      control: this.region.control,
      hosts: this.hosts,
      isExported: () => this.isExported,
      credentialsOf: async () => ({ certificate: 'certificate', key: 'key' }),
      nowMs: () => this.#nowMs,
      logError: (what, error) => assert.fail(`${what}: ${error}`),
    })
    auto.start()
    return auto
  }

  restart(): void {
    this.#auto.stop()
    this.#auto = this.#start()
  }

  /** Advances the clock, and lets everything happen that is due then. */
  async pass(ms: number): Promise<void> {
    this.#nowMs += ms
    for (let i = 0; i < 5; i++) {
      this.#auto.check()
      await nextTurn()
    }
  }

  get state(): string {
    return this.region.store.cluster('demo')?.pause?.is ?? 'running'
  }

  get modes(): string[] {
    return this.hosts.frontEnds.map(({ mode }) => mode)
  }

  events(): string[] {
    const rows = this.region.store.database.prepare('SELECT message FROM event ORDER BY number').all()
    return rows.map(({ message }) => `${message}`)
  }

  async pause(): Promise<void> {
    await this.pass(IDLE_MS)
    await until('it is paused', () => this.state === 'paused')
  }

  async untilRunning(): Promise<void> {
    await until('it runs', () => this.state === 'running' && this.modes.every((mode) => mode === 'open'))
    await this.region.settled()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#auto.stop()
    await this.region[Symbol.asyncDispose]()
  }
}

describe('a cluster with a minimum of 0 ACU', () => {
  it('pauses when it has not been used for its idle time, and stays available in the API', async () => {
    await using scene = await Scene.start()
    const { control, store } = scene.region
    const endpoints = () => clusterEndpoints(store, store.cluster('demo')!, control.observer.observe(), NAMES)
    const before = endpoints()
    await scene.pass(IDLE_MS - 1)
    scene.hosts.clients = { usage: 'a client has come and gone' }
    await scene.pass(0)
    await scene.pass(IDLE_MS - 1)
    assert.deepEqual([scene.state, ...scene.modes], ['running', 'open', 'open'])
    await scene.pass(1)
    await until('it is paused', () => scene.state === 'paused')
    assert.deepEqual(scene.modes, ['holding', 'holding'])
    assert.deepEqual([scene.region.instance('demo-1'), scene.region.instance('demo-2')], [undefined, undefined])
    assert([...control.clusters(), ...control.instances()].every(({ status }) => status === 'available'))
    assert.deepEqual(endpoints(), before)
    assert.equal(scene.events().at(-1), 'Successfully paused the DB instance.')
  })

  it('does not pause with a session, an obstacle, an engine that does not answer, or an export', async () => {
    await using scene = await Scene.start()
    const { hosts } = scene
    const causes = [
      () => Object.assign(hosts, { clients: { sessions: 1 } }),
      () => Object.assign(hosts, { clients: { problem: 'the address is in use' } }),
      () => Object.assign(hosts, { obstacles: () => ['the replication slot "outside"'] }),
      () => Object.assign(hosts, { obstacles: () => assert.fail('no answer') }),
      () => Object.assign(scene, { isExported: true }),
    ]
    for (const cause of causes) {
      cause()
      await scene.pass(2 * IDLE_MS)
      assert.deepEqual([scene.state, ...scene.modes], ['running', 'open', 'open'], `${cause}`)
      Object.assign(hosts, { clients: {}, obstacles: () => [] })
      scene.isExported = false
    }
    await scene.pass(0)
    await scene.pause()
  })

  it('does not pause with an instance of a fixed class', async () => {
    await using scene = await Scene.start('db.r6g.large')
    await scene.pass(2 * IDLE_MS)
    assert.equal(scene.state, 'running')
  })

  it('stops no engine before all front ends are drained, and gives up when a client comes first', async () => {
    await using scene = await Scene.start()
    for (const clients of [{ drained: null }, { silent: 1 }]) {
      scene.hosts.clients = clients
      await scene.pass(IDLE_MS)
      assert.deepEqual([scene.state, ...scene.modes], ['running', 'draining', 'draining'])
      scene.hosts.clients = { waiting: 1 }
      await scene.pass(0)
      assert.deepEqual([scene.state, ...scene.modes], ['running', 'open', 'open'])
    }
  })

  it('resumes for a waiting client, also under the next control plane', async () => {
    await using scene = await Scene.start()
    await scene.pause()
    scene.restart()
    await scene.pass(IDLE_MS)
    assert.deepEqual([scene.state, scene.hosts.frontEnds[0]?.greeting], ['paused', 'aGVsbG8='])
    scene.hosts.clients = { waiting: 1 }
    await scene.pass(0)
    await scene.untilRunning()
    assert.equal(scene.events().at(-1), 'Successfully resumed the DB instance.')
  })

  it('says whether it has to be resumed first', async () => {
    await using scene = await Scene.start()
    const resume = () => scene.region.control.resumeCluster('demo', 'a test wants it')
    assert.equal(resume(), false)
    await scene.pause()
    assert.deepEqual([resume(), resume()], [true, true])
    await scene.untilRunning()
    assert.equal(resume(), false)
  })

  it('reports why it has not resumed within 30 s, and continues to try', async () => {
    await using scene = await Scene.start()
    await scene.pause()
    {
      using _ = scene.region.hold()
      scene.region.control.resumeCluster('demo', 'a test wants it')
      await until('it waits', () => scene.region.control.loops.waits('demo').length > 0)
      await scene.pass(30_000)
      assert.match(scene.events().at(-1) ?? '', /has not resumed within 30 seconds.*its host to start demo-1/)
      assert.equal(scene.hosts.frontEnds[0]?.credentials?.key, 'key')
      assert.equal(scene.region.control.instance('demo-1')?.status, 'starting')
    }
    await scene.untilRunning()
  })

  it('resumes for whatever needs its engines', async () => {
    await using scene = await Scene.start()
    const { control, store } = scene.region
    const changes = [
      () => control.rebootInstance('demo-2', false),
      () => control.failoverCluster('demo', null),
      () => control.modifyCluster('demo', { masterPassword: 'battery-staple' }, true),
      () => control.modifyCluster('demo', { engineVersion: LATER_VERSION }, true),
      () => control.deleteInstance('demo-2'),
      () => control.modifyCluster('demo', { serverless: { minAcu: 1, maxAcu: 2 } }, true),
    ]
    for (const change of changes) {
      await scene.pass(0)
      await scene.pause()
      change()
      await scene.untilRunning()
    }
    assert.deepEqual([store.cluster('demo')?.term, store.cluster('demo')?.engineVersion], [3, LATER_VERSION])
    assert.deepEqual(scene.region.instance('demo-1')?.passwords, ['battery-staple'])
  })

  it('resumes on another host when the host of its writer is lost', async () => {
    await using scene = await Scene.start()
    await scene.pause()
    scene.region.hostOf('demo-1').fallSilent()
    const writer = () => scene.region.store.instance(scene.region.store.cluster('demo')?.writer ?? '')
    await until('a writer runs', () => scene.region.control.isAvailable(writer()!))
  })

  it('is not resumed by clients once it is stopped', async () => {
    await using scene = await Scene.start()
    await scene.pause()
    scene.region.control.stopCluster('demo')
    scene.hosts.clients = { waiting: 1 }
    await scene.pass(0)
    await scene.untilRunning()
    assert.equal(scene.region.control.cluster('demo')?.status, 'stopped')
    assert.equal(scene.region.instance('demo-1'), undefined)
  })
})
