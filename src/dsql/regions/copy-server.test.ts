/** Three copies in one process, with the real adjudicator and its clients. `test/e2e/dsql/dsql-regions.test.ts` has real regions. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { type Duplex, duplexPair } from 'node:stream'
import { describe, it } from 'node:test'
import { MemoryJournal } from '../../../test/support/fakes/memory-journal.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { AdjudicatorClient } from '../adjudicator/adjudicator-client.ts'
import { reportFailure } from '../adjudicator/apply-failures.ts'
import type { DsqlError } from '../interface/dsql-error.ts'
import { CopyPort, fetchClients } from './copy-port.ts'
import { CopyServer, type Purpose } from './copy-server.ts'
import { CopyStore } from './copy-store.ts'

const PEERS = ['east', 'west'] as const

class Regions implements Disposable {
  readonly servers = new Map<string, CopyServer>()
  readonly #streams = new Map<Duplex, readonly string[]>()
  readonly #cleanUp = new DisposableStack()
  #isolated: string | undefined

  /** Returns one end of a connection within or between regions, and gives the other to `accept`. */
  #connect(regions: readonly string[], accept: (stream: Duplex) => unknown): Duplex {
    if (regions.includes(this.#isolated ?? '') || this.#cleanUp.disposed) throw new Error('no connection')
    const [own, other] = duplexPair()
    own.once('close', () => other.destroy())
    other.once('close', () => own.destroy())
    this.#streams.set(own, regions)
    accept(other)
    return own
  }

  async start(): Promise<this> {
    for (const self of [...PEERS, 'witness']) {
      const connect = async (to: string, purpose: Purpose) =>
        this.#connect([self, to], (stream) => this.servers.get(to)?.acceptRegion(stream, self, purpose))
      const [membership, store] = [
        { self, peers: PEERS, witness: 'witness' },
        await CopyStore.open(new MemoryJournal()),
      ]
      this.servers.set(self, new CopyServer({ membership, store, connect, log: () => {} }))
    }
    return this
  }

  /** Returns a processor's client, which reaches the copy through the port of its base. */
  clientIn(region: string) {
    const port = new CopyPort()
    const connect = () => this.#connect([], (stream) => port.accept(stream))
    const stop = this.#cleanUp.adopt(new AbortController(), (each) => each.abort())
    const onClient = (stream: Duplex) => this.servers.get(region)?.acceptLocal(stream)
    void fetchClients(async () => connect(), onClient, stop.signal)
    const ids: string[] = []
    const client = new AdjudicatorClient({
      ...{ connect, after: 0, needed: () => 0, log: () => {}, onRefused: assert.fail },
      onEntries: (_, entries) => ids.push(...entries.map(({ id }) => id)),
    })
    this.#cleanUp.defer(() => client.close())
    const request = {
      kind: 'commit',
      snapshot: 0,
      sharedKeys: [],
      changesSchema: false,
      body: new Uint8Array(),
    } as const
    // A request can be repeated, and a slow machine may need longer than its client waits.
    const commit = (id: string, key: string) =>
      until(id, () => client.request({ ...request, id, writeKeys: [key] }).catch(() => undefined), 120_000)
    const isRefused = (id: string) =>
      client.request({ ...request, id, writeKeys: [] }).then(
        () => assert.fail(`${id} was not refused`),
        ({ code }: DsqlError) => code === 'ClusterFailed',
      )
    return { client, ids, commit, connect, isRefused }
  }

  isolate(region: string | undefined): void {
    this.#isolated = region
    for (const [stream, regions] of this.#streams) if (regions.includes(region ?? '')) stream.destroy()
  }

  [Symbol.dispose](): void {
    this.#cleanUp.dispose()
    for (const server of this.servers.values()) server.close()
    for (const stream of this.#streams.keys()) stream.destroy()
  }
}

describe('the copies of a journal', () => {
  it('serve processors in both regions, and replace a leader that is cut off, which then answers nothing', async () => {
    using regions = await new Regions().start()
    const [east, west] = [regions.clientIn('east'), regions.clientIn('west')]
    assert.deepEqual(await west.commit('a', 'x'), { outcome: 'committed', position: 1 })
    assert.deepEqual(await east.commit('b', 'x'), { outcome: 'conflict' })

    const leader = await until('a leader', () =>
      PEERS.find((each) => regions.servers.get(each)?.status.leader === each),
    )
    const [isolated, remaining] = leader === 'east' ? [east, west] : [west, east]
    regions.isolate(leader)
    const answers: unknown[] = []
    const note = (answer: unknown) => answers.push(answer)
    isolated.client.end().then(note, () => {})
    const late = isolated.commit('c', 'y')
    void late.then(note)
    assert.deepEqual(await remaining.commit('d', 'y'), { outcome: 'committed', position: 2 })
    assert.deepEqual(answers, [])

    regions.isolate(undefined)
    assert.deepEqual(await late, { outcome: 'conflict' })
    await until('both have all entries', () => [east, west].every(({ ids }) => ids.length === 2))
    assert.deepEqual([east.ids, west.ids], Array(2).fill(['a', 'd']))
  })

  it('refuse commits in both regions when the base of one has failed, also under a new leader', async () => {
    using regions = await new Regions().start()
    const [east, west] = [regions.clientIn('east'), regions.clientIn('west')]
    await east.commit('a', 'x')
    const failure = { base: 'west', position: 1, reason: 'the disk is full' }
    await until('the failure is recorded', () => reportFailure(west.connect(), failure), 120_000)
    await until('east refuses', () => east.isRefused('b'), 120_000)
    await until('west refuses', () => west.isRefused('c'), 120_000)

    const leader = await until('a leader', () =>
      PEERS.find((each) => regions.servers.get(each)?.status.leader === each),
    )
    regions.isolate(leader)
    await until('the new leader refuses', () => (leader === 'east' ? west : east).isRefused(randomUUID()), 120_000)
  })
})
