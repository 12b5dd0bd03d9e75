/**
 * Renews the storage lease of an instance while its supervisor wants one. The supervisor enforces it (`lease-guard.ts`). The
 * kernel also kills the file server when the lease has ended: an engine may need an answer of the mount before it ends its
 * sessions, and gets an error only when no process has the mount's descriptor any more.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { VolumeError } from '../../protocol/errors.ts'
import type { GroupConfig } from '../../protocol/group.ts'
import { KILL_AFTER_MS, type LeaseTerms, READER_TERMS, WRITER_TERMS } from '../../protocol/lease-terms.ts'
import { bootTimeMs } from '../../system/time/boot-clock.ts'
import { LeaseThread } from '../../system/time/lease-thread.ts'
import { SharedLease } from '../../system/time/shared-lease.ts'
import type { StorageLease } from '../../volume/reading/storage-lease.ts'
import { hostTimeouts } from '../failure-detection/host-stage.ts'
import { openBoard, postRenewal } from '../failure-detection/lease-board.ts'
import type { LeaseRenewal } from '../messages/lease-messages.ts'
import type { FileServerSettings } from '../messages/server-command.ts'
import type { WriterRenewal } from './lease-worker.ts'
import type { ServedFiles } from './served-files.ts'

const RETRY_MS = 250
const WORKER = new URL('lease-worker.ts', import.meta.url)

export interface LeaseRenewalsOptions {
  readonly settings: Pick<FileServerSettings, 'role' | 'home' | 'leaseBoard'>
  readonly onRenewal: (renewal: LeaseRenewal) => void
  readonly onFenced: () => void
  readonly onError: (what: string, error: unknown) => void
}

/** A supervisor of an earlier version names no home. Its leases stay short, which is safe with every preset. */
function termsOf({ role, home }: LeaseRenewalsOptions['settings']): LeaseTerms {
  const terms = role === 'writer' ? WRITER_TERMS : READER_TERMS
  if (home === undefined) return terms
  return {
    // A longer lease needs fewer probes, which relieves a busy machine.
    get probeMs() {
      return Math.min((terms.probeMs * this.leaseMs) / terms.leaseMs, READER_TERMS.probeMs)
    },
    get leaseMs() {
      return hostTimeouts(home)[role === 'writer' ? 'writerLeaseMs' : 'readerLeaseMs']
    },
  }
}

export class LeaseRenewals {
  readonly #options: LeaseRenewalsOptions
  /** undefined for a reader, whose lease is as long as a main thread may be blocked. */
  #backup: { readonly thread: LeaseThread<WriterRenewal>; readonly home: string; readonly board: number } | undefined
  #stop: (() => void) | undefined

  constructor(options: LeaseRenewalsOptions) {
    this.#options = options
  }

  get isOn(): boolean {
    return this.#stop !== undefined
  }

  /** Starts the thread of a writer. Call it before the volume is opened: on a busy machine, it must run when the lease begins. */
  prepare(): void {
    const { settings, onError } = this.#options
    const { home, leaseBoard } = settings
    if (this.#backup !== undefined || home === undefined || leaseBoard === undefined) return
    const failed = (error: unknown): void => onError('the thread for the storage lease has failed', error)
    try {
      const board = openBoard(leaseBoard)
      this.#backup = { home, board, thread: new LeaseThread({ program: WORKER, onError: failed, isDeferred: true }) }
    } catch (error) {
      failed(error)
    }
  }

  /**
   * Resolves with the first renewal, or with `stop`.
   * @param sockets the folder of the nodes' sockets
   */
  start(served: Pick<ServedFiles, 'opening' | 'createLease'>, sockets: string | undefined): Promise<void> {
    const { settings, onRenewal, onFenced, onError } = this.#options
    this.prepare()
    const first = Promise.withResolvers<void>()
    const shared = SharedLease.create(KILL_AFTER_MS)
    let lease: StorageLease | undefined
    let assigned: GroupConfig | undefined
    const renewed = (untilMs: number): void => {
      shared.extend(untilMs)
      onRenewal({ untilMs, ...(served.opening && { opening: served.opening }) })
      first.resolve()
      if (this.#backup === undefined || lease === undefined) return
      const { thread, home, board } = this.#backup
      const { target } = lease
      postRenewal(board, target.epoch, shared.untilMs)
      if (target.config !== assigned) thread.assign(shared, { ...target, home, board, sockets })
      assigned = target.config
    }
    const run = async (): Promise<void> => {
      for (; !shared.isEnded; await pause(RETRY_MS)) {
        try {
          lease = await served.createLease({ now: bootTimeMs, renewed, fenced: onFenced }, termsOf(settings))
          if (!shared.isEnded) await lease.run()
          return
        } catch (error) {
          const code = error instanceof VolumeError ? error.code : undefined
          if (code === 'Fenced' || code === 'NotFound') return onFenced()
          if (!(error instanceof VolumeError && error.retryable)) onError('taking the storage lease', error)
        }
      }
    }
    this.#stop = () => {
      lease?.stop()
      shared.end()
      first.resolve()
    }
    void run()
    return first.promise
  }

  stop(): void {
    this.#stop?.()
    this.#stop = undefined
  }
}
