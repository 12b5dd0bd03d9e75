/** Leads engine and file server through a promotion in place (docs/spec/promotion.md). */
import type { EnginePromotion } from '../../engine/interface/database-engine.ts'
import { splitOrigin } from '../../engine/interface/detachment.ts'
import { GLOBAL_RPO, rpoSecondsOf } from '../../engine/interface/global-database.ts'
import { PendingCalls } from '../../ipc/rpc.ts'
import { logWithTime } from '../../system/log-line.ts'
import { messageOf } from '../../system/user-error.ts'
import { type PromotionState, START_SETTINGS, type WriterSettings } from '../messages/promotion-messages.ts'
import type { PromotionAnswer, PromotionStep } from '../messages/server-report.ts'
import type { InstanceSettingsFile } from '../messages/settings-file.ts'
import type { LeaseGuard } from './lease-guard.ts'
import type { PrimaryLeaseGuard } from './primary-lease-guard.ts'

/** Whether an instance with these settings can be promoted if its engine can. */
export const mayBePromoted = ({ dataFolder, readPoint, dsql, capacity }: InstanceSettingsFile): boolean =>
  [dataFolder, readPoint, dsql, capacity].every((each) => each === undefined)

function settingsProblem(reader: InstanceSettingsFile, writer: WriterSettings): string | undefined {
  const changed = START_SETTINGS.find((name) => reader[name] !== writer[name])
  if (changed !== undefined) return `its setting ${changed} has changed`
  if (splitOrigin(writer.parameters).origin !== undefined) return 'its data was copied or switched over'
  return rpoSecondsOf(writer.parameters) === undefined ? undefined : `${GLOBAL_RPO} is set`
}

type Scratch = (PromotionStep & { readonly do: 'open' })['scratch']

export class InstancePromotion {
  /** The writer's. */
  readonly lease: LeaseGuard
  state: Exclude<PromotionState, 'possible' | 'diverged'> = 'running'
  problem: string | undefined
  readonly #scratch: Scratch
  readonly #send: (step: PromotionStep) => void
  readonly #pending = new PendingCalls<string, 'step'>()

  constructor(lease: LeaseGuard, scratch: Scratch, send: (step: PromotionStep) => void) {
    this.lease = lease
    this.#scratch = scratch
    this.#send = send
  }

  receive(answer: PromotionAnswer): void {
    if ('result' in answer) this.#pending.resolve('step', answer.result)
    else this.#pending.reject('step', new Error(answer.problem))
  }

  #call(step: PromotionStep): Promise<string> {
    return this.#pending.call('step', () => this.#send(step))
  }

  /** @returns whether the engine is the writer now. Otherwise the instance must end, as it has no way back. */
  async run(
    engine: EnginePromotion,
    reader: InstanceSettingsFile,
    writer: WriterSettings,
    primaryLease: PrimaryLeaseGuard,
  ): Promise<boolean> {
    const log = (step: string): void => logWithTime(`promotion in place: ${step}`)
    try {
      const problem = settingsProblem(reader, writer)
      if (problem !== undefined) throw new Error(problem)
      log('opening the volume')
      const [end] = await Promise.all([
        this.#call({ do: 'open', hasLease: this.lease.isOn, leaseBoard: this.lease.board, scratch: this.#scratch }),
        engine.begin({ parameters: writer.parameters }),
      ])
      log(`replaying the log up to ${end}`)
      await engine.replayTo(end)
      log('switching the files')
      log(await engine.suspendFor(() => this.#call({ do: 'switch' })))
      await this.lease.takeover
      await primaryLease.granted()
      log('promoting the engine')
      await engine.complete()
      log('complete')
      return true
    } catch (error) {
      this.state = 'failed'
      this.problem = messageOf(error)
      log(`not possible: ${this.problem}`)
      return false
    }
  }
}
