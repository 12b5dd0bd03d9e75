/** The CloudWatch logs and metrics of a manager: as a standby it keeps them itself, and when it is active its region does. */
import { setTimeout as pause } from 'node:timers/promises'
import type { RegionAccounts } from '../../control/accounts/region-accounts.ts'
import { historyFile, ownHistories } from '../../host/history-files.ts'
import type { Home } from '../../host/home/home.ts'
import type { Machine } from '../../host/peers/machine.ts'
import { readCredentials, readMembership } from '../../host/peers/membership.ts'
import { connectToPeer } from '../../host/peers/peer-connection.ts'
import { RemoteAgent } from '../../host/remote/remote-agent.ts'
import { forgetOldPositions } from '../../services/logs/log-copies.ts'
import { deleteExpiredEvents } from '../../services/logs/log-expiry.ts'
import { LogStore } from '../../services/logs/log-store.ts'
import { DAY_MS, MetricHistory } from '../../services/metrics/metric-history.ts'
import { messageOf } from '../../system/user-error.ts'
import { type AccountHistories, HistoryCopier, type HistoryCopierOptions } from './history-copier.ts'

/** The active manager has the same interval. */
const EXPIRE_EVERY_MS = 60_000

type Say = (line: string) => void
type Peers = Pick<HistoryCopierOptions, 'peers' | 'connect'>

function peersOf(home: Home): Peers {
  let known: readonly Machine[] = []
  return {
    peers: () => {
      try {
        const { self, machines = [] } = readMembership(home) ?? {}
        known = machines.filter(({ name }) => name !== self)
      } catch {
        // A lack of descriptors must not end the manager. The host's own process reports a damaged file.
      }
      return known
    },
    connect: (machine) => new RemoteAgent({ connect: () => connectToPeer(readCredentials(home), machine, 'agent') }),
  }
}

export class StandbyHistories {
  readonly copier: HistoryCopier
  readonly #home: Home
  readonly #say: Say
  readonly #accounts = new Map<string | undefined, AccountHistories>()
  readonly #stopped = new AbortController()

  constructor(home: Home, say: Say, peers = peersOf(home)) {
    this.#home = home
    this.#say = say
    const closeDeleted = (member: string): void => this.#close(member)
    this.copier = new HistoryCopier({ home, say, closeDeleted, historiesOf: (member) => this.of(member), ...peers })
  }

  /** @param member undefined: the region's first account */
  of(member: string | undefined): AccountHistories {
    return this.#accounts.getOrInsertComputed(member, () => ({
      logGroups: new LogStore(historyFile(this.#home, { kind: 'log-groups', member })),
      metrics: new MetricHistory({
        path: historyFile(this.#home, { kind: 'metrics', member }),
        logError: (what, error) => this.#say(`${what}: ${messageOf(error)}`),
      }),
    }))
  }

  start(): void {
    void this.copier.run()
    void this.#keepExpiring()
  }

  async #keepExpiring(): Promise<void> {
    const { signal } = this.#stopped
    // The first round follows soon, as it also lets other hosts read the databases of an earlier version.
    for (let ms = 1000; await pause(ms, true, { signal, ref: false }).catch(() => false); ms = EXPIRE_EVERY_MS)
      await this.expire(Date.now()).catch((error: unknown) =>
        this.#say(`expiring CloudWatch logs: ${messageOf(error)}`),
      )
  }

  /** Applies the same limits as the active manager. */
  async expire(nowMs: number): Promise<void> {
    for (const member of new Set(ownHistories(this.#home).map(({ member }) => member))) {
      if (this.#stopped.signal.aborted) return
      const histories = this.of(member)
      const isStopping = (): boolean => this.#stopped.signal.aborted || this.#accounts.get(member) !== histories
      histories.metrics.deleteBefore(nowMs - DAY_MS)
      forgetOldPositions(histories.logGroups, nowMs)
      // A retention may have been extended while this host was down.
      await deleteExpiredEvents(histories.logGroups, this.copier.hasCaughtUp ? nowMs : 0, isStopping)
    }
  }

  /** Stops writing, so that the region can open the databases. */
  stop(): void {
    this.#stopped.abort()
    this.copier.stop()
  }

  #close(member: string | undefined): void {
    this.#accounts.get(member)?.logGroups.close()
    this.#accounts.get(member)?.metrics.close()
    this.#accounts.delete(member)
  }

  /** Closes the databases. The last connection to one waits for the disk, so call it after a takeover. */
  close(): void {
    this.stop()
    for (const member of [...this.#accounts.keys()]) this.#close(member)
  }
}

/** Returns the copier of the active manager. */
export const regionCopier = (home: Home, accounts: Pick<RegionAccounts, 'of' | 'find'>, say: Say): HistoryCopier =>
  new HistoryCopier({
    ...{ home, say, ...peersOf(home) },
    historiesOf: (member) => (member === undefined ? accounts.of(undefined) : accounts.find(member)),
  })
