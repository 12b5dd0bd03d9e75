/** All timeouts of failure detection, for each preset (docs/spec/failure-detection.md). Pure. */
import { READER_TERMS, TAKEOVER_MS, WRITER_TERMS } from '../../protocol/lease-terms.ts'

export const PRESETS = ['dedicated', 'shared'] as const
export type Preset = (typeof PRESETS)[number]

/** A region passes through `changing` between two presets. Hosts in that stage can work with hosts of either preset. */
export const STAGES = [...PRESETS, 'changing'] as const
export type Stage = (typeof STAGES)[number]

/** How long a process may act without a confirmation. Each must end before the wait that `Timeouts` names for it. */
interface Leases {
  readonly writerLeaseMs: number
  readonly managerLeaseMs: number
  /** An agent carries out no request of a connection that was silent for longer. */
  readonly requestLeaseMs: number
}

export interface Timeouts extends Leases {
  /** A new writer waits this long for `writerLeaseMs`. */
  readonly writerTakeoverMs: number
  /** A standby manager waits this long for `managerLeaseMs`. */
  readonly managerTakeoverMs: number
  /** A manager waits this long for `requestLeaseMs`. Then the host is unresponsive. */
  readonly hostSilentMs: number
  /** Limits how long a reader that is cut off serves old rows. */
  readonly readerLeaseMs: number
  /** Commands and API requests wait this long for an active manager. */
  readonly managerOutageMs: number
  /** A relay closes its connections to a host whose heartbeats are missing. */
  readonly peerSilentMs: number

  /** An instance without a report is not available. */
  readonly instanceSilentMs: number
  /** The engine of a writer does not respond, and a reader can take over. */
  readonly writerHungMs: number
  /** A slow writer is better than none, so one without a reader gets more time. */
  readonly loneWriterHungMs: number
  /** A reader that hangs affects only its own clients. */
  readonly readerHungMs: number
  /** A writer cannot reach its storage, although the control plane can. */
  readonly storageUnreachableMs: number
  /** An instance that is being stopped does not report, and is killed. */
  readonly stopSilentMs: number

  /** A process that is starting shows no progress. It has to load its program, or to recover a database. */
  readonly startHungMs: number
  /** An agent or a DSQL adjudicator does not respond, and is restarted. */
  readonly serviceHungMs: number
  /** A gateway or a relay does not respond, and is restarted. Clients hang meanwhile. */
  readonly forwarderHungMs: number
}

const SHORT_LEASES: Leases = {
  writerLeaseMs: WRITER_TERMS.leaseMs,
  // Longer than an election in etcd, which takes up to 2.5 s.
  managerLeaseMs: 3800,
  requestLeaseMs: 3000,
}

/** Hosts of versions without presets have these values, so the leases and their waits must not change. */
const DEDICATED: Timeouts = {
  ...SHORT_LEASES,
  writerTakeoverMs: TAKEOVER_MS,
  // The margin is for the holder's exit, and for clocks that run at different rates.
  managerTakeoverMs: 4000,
  // Long enough for a restart of an agent or a relay.
  hostSilentMs: 3000,
  readerLeaseMs: READER_TERMS.leaseMs,
  managerOutageMs: 20_000,
  peerSilentMs: 5000,
  // Instances report at least once a second.
  instanceSilentMs: 3000,
  // Slightly less than eight heartbeats: engines are queried, and the result reported, with each.
  writerHungMs: 3900,
  loneWriterHungMs: 10_000,
  readerHungMs: 20_000,
  storageUnreachableMs: 4000,
  stopSilentMs: 10_000,
  startHungMs: 30_000,
  serviceHungMs: 10_000,
  forwarderHungMs: 5000,
}

/** Work of 0.3 s takes 10 s with 35 runnable processes for each CPU. These limits allow for twice that. */
const SHARED: Timeouts = {
  writerLeaseMs: 20_000,
  managerLeaseMs: 20_000,
  requestLeaseMs: 20_000,
  writerTakeoverMs: 21_000,
  managerTakeoverMs: 21_000,
  hostSilentMs: 20_000,
  readerLeaseMs: 60_000,
  managerOutageMs: 60_000,
  peerSilentMs: 25_000,
  instanceSilentMs: 20_000,
  writerHungMs: 30_000,
  loneWriterHungMs: 60_000,
  readerHungMs: 60_000,
  storageUnreachableMs: 30_000,
  stopSilentMs: 30_000,
  startHungMs: 120_000,
  serviceHungMs: 40_000,
  forwarderHungMs: 30_000,
}

export const TIMEOUTS: Readonly<Record<Stage, Timeouts>> = {
  dedicated: DEDICATED,
  shared: SHARED,
  changing: { ...SHARED, ...SHORT_LEASES },
}

/** Every lease of a preset has ended this long after the last host has left that preset. */
export const leasesEndMs = ({ writerTakeoverMs, managerTakeoverMs }: Timeouts): number =>
  Math.max(writerTakeoverMs, managerTakeoverMs)
