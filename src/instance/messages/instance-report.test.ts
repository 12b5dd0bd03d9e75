import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { EngineReport } from '../../engine/interface/database-engine.ts'
import { parseFilesLeft } from '../files/volume-files.ts'
import { type InstanceStatus, NO_REPLACEMENTS, parseReport, reportMessage, reportOf } from './instance-report.ts'
import type { InstanceState } from './instance-state.ts'
import { INITIAL_REPORT } from './server-report.ts'

const BEGINNING: InstanceStatus = {
  settings: { name: 'demo-1', run: 3, role: 'reader', volume: 'vol-0000002a', primary: null },
  lease: { isOn: true, isSole: true },
  server: INITIAL_REPORT,
  serverPid: null,
  replacements: NO_REPLACEMENTS,
  engine: undefined,
  answeredMsAgo: null,
  notices: [],
  login: 'change-7',
}

const ENGINE: EngineReport = {
  answeredAtMs: 5,
  position: '0/15D68C50',
  connections: 5,
  streaming: true,
  lagMs: 1.5,
  activity: {
    atMs: 1_700_000_000_000.5,
    startedMs: 1_699_999_999_000,
    commits: 7,
    deadlocks: 0,
    blocksHit: 99,
    blocksRead: 1,
    transactionIdsUsed: 1000,
    processorMs: 1230,
  },
  rebuildReason: null,
  refusedParameters: null,
  source: { host: '127.20.0.3', port: 5432 },
  sqlRequests: [
    {
      id: '0b0e3a52-7c1f-4b6e-9d0a-5f3c2e1d4a6b',
      untilMs: 2 ** 40,
      fault: { kind: 'disk-failure', percent: 1, index: 2, seconds: 3 },
    },
  ],
}

describe('the report of an instance', () => {
  it('is exchanged with the name that released versions have for the position', () => {
    const sent = reportMessage(reportOf({ name: 'available', enginePid: 7 }, { ...BEGINNING, engine: ENGINE }))
    assert.partialDeepStrictEqual(sent, { walLsn: '0/15D68C50' })
    assert.equal(parseReport('{"state":"available","walLsn":"0/10","timeline":2}')?.position, '0/10')
  })

  it('is read as it was written, in every state', () => {
    const states: InstanceState[] = [
      { name: 'opening' },
      { name: 'available', enginePid: 7 },
      { name: 'replacing', enginePid: 7 },
      { name: 'recovering', reason: 'a "crash"\nof two lines' },
      { name: 'fenced' },
    ]
    const served: InstanceStatus = {
      ...BEGINNING,
      server: {
        storage: 'waiting',
        figures: { epoch: 3, vdl: 2 ** 40, bytesUsed: 8192 },
        overlayBytes: 16_384,
        awaitsCheckpoint: false,
        isShortOfSpace: false,
        readAheadBytes: 0,
        rebuild: 'there is no room',
        rebuildWhen: 'in-turn',
        oldestWal: null,
        logCopies: 0,
        pageCache: 'write-back',
        hasLease: true,
      },
      serverPid: 8,
      replacements: { count: 2, pauseMs: 150.5, problem: null },
      engine: ENGINE,
      answeredMsAgo: 12,
    }
    for (const state of states) {
      for (const status of [
        BEGINNING,
        served,
        { ...served, settings: { ...served.settings, role: 'writer' as const } },
      ]) {
        const report = reportOf(state, status)
        assert.deepEqual(parseReport(JSON.stringify(reportMessage(report))), report)
      }
    }
  })

  it('names the engine while it runs, also while the file server is being replaced', () => {
    assert.equal(reportOf({ name: 'replacing', enginePid: 7 }, BEGINNING).enginePid, 7)
    assert.equal(reportOf({ name: 'recovering', reason: '' }, BEGINNING).enginePid, null)
  })

  it('says why a reader has to be rebuilt, whether the file server or the engine found out', () => {
    const server = { ...INITIAL_REPORT, rebuild: 'no room' }
    const state = { name: 'available', enginePid: 7 } as const
    assert.equal(reportOf(state, { ...BEGINNING, server }).rebuild, 'no room')
    assert.equal(
      reportOf(state, { ...BEGINNING, server, engine: { ...ENGINE, rebuildReason: 'no log' } }).rebuild,
      'no log',
    )
  })

  it('is accepted from an instance of an earlier version; other lines are not', () => {
    const report = parseReport('{"state":"available","storage":"ok","enginePid":7}')
    assert.deepEqual([report?.enginePid, report?.serverPid, report?.replacements], [7, null, NO_REPLACEMENTS])
    for (const line of ['', 'null', '[]', '{}', '{"state":"asleep"}', 'Error: {'])
      assert.equal(parseReport(line), undefined)
  })
})

describe('what a file server leaves for the next one', () => {
  it('is refused in an unknown format', () => {
    const left = { format: 1, openOrphans: [], scratch: { slots: 0, entries: 0 } }
    assert.deepEqual(parseFilesLeft(left), left)
    assert.deepEqual(parseFilesLeft({ ...left, format: 2 }), { ...left, format: 2 })
    for (const unknown of [{ ...left, format: 6 }, {}, null, 'left']) {
      assert.throws(() => parseFilesLeft(unknown), /has format/)
    }
  })
})
