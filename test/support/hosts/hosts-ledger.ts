/** The ledger with clients on the hosts of a region, which use the writer endpoint. */
import assert from 'node:assert/strict'
import { Ledger, type LedgerOptions, type Session } from '../../robustness/ledger.ts'
import { pause } from '../harness/waiting.ts'
import type { RegionHost } from './hosts-region.ts'
import { WriterSessions } from './writer-sessions.ts'

export type HostsLedger = Ledger<RegionHost>

/** A client gives up a session whose host is gone. Nothing tells it so. */
const LIMITS = { connectMsMax: 2000, answerMsMax: 3000 }
/** The SQLSTATE of a rejected login, which pools do not retry. */
const REJECTED_LOGIN = /^28000 /
/** A backup's log has the time once a second; on a busy machine, it may be late. */
const BACKUP_EXACT_MS = 2500

/** Creates the table, but starts no client. */
export async function createLedger(
  connect: (host: RegionHost) => Promise<Session>,
  first: RegionHost,
  options: LedgerOptions<RegionHost> = { pauseMs: 100 },
): Promise<HostsLedger> {
  const ledger = first.clients.use(new Ledger(connect, { table: 'hosts.ledger', ...options }))
  await ledger.query(first, 'CREATE SCHEMA IF NOT EXISTS hosts')
  await ledger.query(first, 'CREATE TABLE IF NOT EXISTS hosts.ledger (id int PRIMARY KEY)')
  return ledger
}

/** Starts clients on the first host, which also look for stale reads and rejected logins. */
export async function startLedger(first: RegionHost, cluster: string | WriterSessions = 'demo'): Promise<HostsLedger> {
  const { connect } = typeof cluster === 'string' ? await WriterSessions.of(first, LIMITS, cluster) : cluster
  const ledger = await createLedger(connect, first, { reads: true, forbidden: REJECTED_LOGIN })
  await ledger.runOn(first).progress(first)
  ledger.longestGapMs = 0
  return ledger
}

/** Waits for commits on both sides of a time mark, which the log gets once a second. */
export async function commitAcrossSeconds(ledger: HostsLedger): Promise<void> {
  await ledger.commits(1)
  await pause(2000)
  await ledger.commits(1)
}

/** Returns the time that `host recover` has printed for a cluster. */
export function announcedMs(output: string, cluster: string): number {
  const label = `(?:${cluster}|\\w+ \\("${cluster}"\\))`
  const [, time] = new RegExp(`^${label}: complete up to (\\S+);`, 'm').exec(output) ?? assert.fail(output)
  return Date.parse(time ?? '')
}

export type BackedUpCluster = Awaited<ReturnType<typeof backedUpCluster>>

/** Its sessions keep the cluster's first endpoint name, password and CA. `skewMs` is how far a manager's clock may be ahead. */
export async function backedUpCluster(first: RegionHost, cluster: string) {
  const sessions = await WriterSessions.of(first, { connectMsMax: 10_000, answerMsMax: 10_000 }, cluster)
  const ledger = await createLedger(sessions.connect, first)
  return {
    sessions,
    ledger,
    /** Waits until the store has rows that are acknowledged from now on. */
    async untilBackedUp(host: RegionHost, skewMs: number): Promise<void> {
      await ledger.commits(6)
      const wantedMs = Date.now() + skewMs + BACKUP_EXACT_MS
      await host.statusWhen(`the backup of ${cluster} has rows`, ({ clusters }) =>
        clusters.some(({ name, backup }) => name === cluster && Date.parse(backup?.latest ?? '') > wantedMs),
      )
    },
    /** Checks the ledger against the time that `region restore` has printed. @returns that time by the test's clock */
    async check(host: RegionHost, output: string, skewMs: number): Promise<number> {
      const [, time = ''] = new RegExp(`^${cluster} +(\\S+Z)$`, 'm').exec(output) ?? assert.fail(output)
      const completeUntilMs = Date.parse(time) - skewMs - BACKUP_EXACT_MS
      assert.ok(Math.min(...ledger.acknowledged.values()) < completeUntilMs, 'the backup has none of the rows')
      using session = await sessions.connect(host)
      await ledger.checkIn(session.query, { completeUntilMs })
      return completeUntilMs + BACKUP_EXACT_MS
    },
  }
}
