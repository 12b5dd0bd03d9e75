import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import { decryptMessage, eventsOf, readRecord } from '../../../test/support/api/decrypted-activity.ts'
import { clusterRecord, instanceRecord } from '../../../test/support/fakes/cluster-records.ts'
import { listLogFiles, readLogFile } from '../../host/engine-logs.ts'
import { AgentUnreachable } from '../../host/remote/remote-agent.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { KeyError } from '../../records/sealing/key-error.ts'
import type { DataKeys } from '../../services/keys/data-keys.ts'
import { ActivityDelivery } from './activity-delivery.ts'
import { ActivityStreams, streamName } from './activity-streams.ts'
import { encryptMessage } from './encrypted-message.ts'

const KEY = randomBytes(32)
const START_MS = Date.UTC(2026, 11, 21, 3)
const SECOND_MS = 1000

describe('the delivery of activity streams', () => {
  let folder: string
  let store: ControlStore
  let streams: ActivityStreams
  let delivery: ActivityDelivery
  let nowMs: number
  let targetIsUp: boolean
  let keyIsUsable: boolean
  let records: string[]
  let changes: unknown[]

  const open = (): void => {
    const now = () => nowMs
    const dataKeys = {
      generate: async (key: string) => {
        if (!keyIsUsable) throw new KeyError('DisabledException', 'It is disabled.')
        return { key, plaintext: Buffer.from(KEY), encrypted: Buffer.from('encrypted') }
      },
    } as unknown as DataKeys
    delivery = new ActivityDelivery({
      scope: { region: 'local-1', account: '123456789012' },
      store,
      streams,
      dataKeys,
      hosts: {
        logFiles: (name) =>
          name === 'demo-0' ? Promise.reject(new AgentUnreachable()) : listLogFiles(join(folder, 'logs')),
        readLogFile: (_, file, offset, length, id) => readLogFile(join(folder, 'logs'), file, offset, length, id),
      },
      target: {
        async put(stream, source, more) {
          assert.deepEqual([stream, source], ['aws-rds-das-cluster-ONE', 'db-demo-1'])
          if (!targetIsUp) throw new Error('the target is away')
          records.push(...more)
        },
      },
      isAvailable: () => true,
      logError: () => {},
      now,
    })
  }

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-activity-'))
    mkdirSync(join(folder, 'logs'))
    store = ControlStore.open(':memory:')
    createControlTables(store.database)
    const cluster = clusterRecord({ engine: 'aurora-mysql' })
    store.putCluster({ ...cluster, settings: { ...cluster.settings, maintenanceWindow: 'mon:04:00-mon:05:00' } })
    store.putInstance(instanceRecord('demo-1'))
    nowMs = START_MS
    targetIsUp = keyIsUsable = true
    records = []
    changes = []
    streams = new ActivityStreams({ database: store.database, now: () => nowMs })
    streams.onChange((...change) => changes.push(change))
    open()
  })
  afterEach(() => {
    store.close()
    rmSync(folder, { recursive: true })
  })

  const cluster = () => store.cluster('demo') ?? assert.fail('no cluster')
  const state = () => streams.of('cluster-ONE')?.state
  const file = (name = 'audit.log'): string => join(folder, 'logs', name)
  const log = (text: string, timeMs = nowMs, name?: string): void => {
    appendFileSync(file(name), `${timeMs}000,demo-1,ann,10.0.0.2,9,3,QUERY,shop,'${text}',\n`)
    utimesSync(file(name), timeMs / 1000, timeMs / 1000)
  }
  const sent = async (): Promise<(string | null)[]> => {
    const contents = await Promise.all(records.map((record) => readRecord(record, () => KEY)))
    return eventsOf(contents).map(({ commandText }) => commandText)
  }
  it('sends each statement since the start once, also after restarts of the region', async () => {
    log('before', START_MS - SECOND_MS)
    log('long before', START_MS - SECOND_MS, 'audit.log.2026-12-21.02')
    store.transaction(() => streams.start(cluster(), 'key', true))
    assert.deepEqual([state(), changes], ['starting', [['demo', false]]])
    log('first')
    await delivery.run()
    assert.equal(state(), 'started')
    log('second')
    appendFileSync(file(), `${nowMs}000,demo-1,ann,10.0.0.2,9,3,QUERY,shop,'thi`)
    await delivery.run()
    open()
    appendFileSync(file(), `rd',\n`)
    await delivery.run()
    await delivery.run()
    assert.deepEqual(await sent(), ['first', 'second', 'third'])
    const { clusterId, instanceId } = await readRecord(records[0] ?? '', () => KEY)
    assert.deepEqual([clusterId, instanceId], ['cluster-ONE', 'db-demo-1'])
  })

  it('continues for the other instances while the host of one does not answer', async () => {
    store.putInstance(instanceRecord('demo-0'))
    store.transaction(() => streams.start(cluster(), 'key', true))
    log('first')
    await delivery.run()
    assert.deepEqual(await sent(), ['first'])
  })

  it('keeps everything in the log while the target or the key cannot be used', async () => {
    store.transaction(() => streams.start(cluster(), 'key', true))
    targetIsUp = false
    for (let i = 0; i < 5; i++) {
      log(`statement ${i}`)
      await delivery.run()
      nowMs += SECOND_MS
    }
    assert.deepEqual([state(), records], ['starting', []])
    targetIsUp = true
    keyIsUsable = false
    open()
    await delivery.run()
    assert.deepEqual(records, [])
    keyIsUsable = true
    await delivery.run()
    assert.deepEqual(
      await sent(),
      [0, 1, 2, 3, 4].map((i) => `statement ${i}`),
    )
    assert.equal(state(), 'started')
  })

  it('reports log files that were deleted before the target had them', async () => {
    store.transaction(() => streams.start(cluster(), 'key', true))
    targetIsUp = false
    log('lost', nowMs, 'audit.log.2026-12-21.03')
    await delivery.run()
    rmSync(file('audit.log.2026-12-21.03'))
    log('kept')
    await delivery.run()
    targetIsUp = true
    await delivery.run()
    assert.deepEqual(await sent(), ['kept'])
    assert.match(JSON.stringify(store.database.prepare('SELECT * FROM event').all()), /were deleted before the target/)
  })

  it('sends heartbeats while nothing happens', async () => {
    store.transaction(() => streams.start(cluster(), 'key', true))
    for (let i = 0; i < 25; i++) {
      await delivery.run()
      nowMs += SECOND_MS
    }
    const contents = await Promise.all(records.map((record) => readRecord(record, () => KEY)))
    assert.deepEqual(
      contents.map((each) => each.databaseActivityEventList),
      [1, 2, 3].map(() => [{ type: 'heartbeat' }]),
    )
  })

  it('ends when what was logged before is sent, or after a minute without the target', async () => {
    for (const isUp of [true, false]) {
      store.transaction(() => streams.start(cluster(), 'key', true))
      await delivery.run()
      log('last')
      store.transaction(() => streams.stop(cluster(), streams.of('cluster-ONE') ?? assert.fail('no stream')))
      targetIsUp = isUp
      await delivery.run()
      assert.equal(state(), isUp ? undefined : 'stopping')
      nowMs += 61 * SECOND_MS
      await delivery.run()
      assert.equal(state(), undefined)
    }
    assert.deepEqual(await sent(), ['last'])
  })

  it('sends the rest of an instance before it is deleted', async () => {
    store.transaction(() => streams.start(cluster(), 'key', true))
    log('last')
    await delivery.finish('demo-1')
    assert.deepEqual(await sent(), ['last'])
  })

  it('splits what is too long for a record, and shortens a single text', async () => {
    store.transaction(() => streams.start(cluster(), 'key', true))
    const texts = Array.from({ length: 30 }, () => randomBytes(60_000).toString('hex'))
    for (const text of texts) log(text)
    log(randomBytes(1_500_000).toString('hex'))
    await delivery.run()
    const found = await sent()
    assert.deepEqual(found.slice(0, 30), texts)
    assert.match(found[30] ?? '', /^[0-9a-f]{100000}\.\.\. \(2900000 more characters omitted\)$/)
    assert.ok(records.every(({ length }) => length <= 1_000_000))
  })

  it('waits for the maintenance window if instances have to restart', async () => {
    store.putCluster(clusterRecord({ settings: { ...cluster().settings, parameterGroup: 'default' } }))
    store.transaction(() => streams.start(cluster(), 'key', false))
    await delivery.run()
    assert.deepEqual([state(), changes], ['waiting', []])
    nowMs += 90 * 60 * SECOND_MS
    await delivery.run()
    assert.deepEqual([state(), changes], ['starting', [['demo', true]]])
  })

  it('forgets the streams of deleted clusters', async () => {
    store.transaction(() => streams.start(cluster(), 'key', true))
    store.removeInstance('demo-1')
    store.removeCluster('demo')
    await delivery.run()
    assert.equal(state(), undefined)
    assert.equal(streamName('cluster-ONE'), 'aws-rds-das-cluster-ONE')
  })
})

describe('messages of activity streams', () => {
  it('have the format of the AWS Encryption SDK', () => {
    for (const length of [0, 1, 4096, 100_000]) {
      const text = randomBytes(length)
      assert.deepEqual(decryptMessage(KEY, encryptMessage(KEY, text)), text)
    }
  })
})
