/** The storage lease of an instance in a region with several hosts, as settings, commands and reports contain it. */
import { fields, integer, text } from '../../system/text/json-fields.ts'

/** One opening of a volume for writing. */
export interface WriterEpoch {
  /** `vol-0a1b2c3d` */
  readonly volume: string
  readonly epoch: number
}

export interface LeaseSettings {
  /** The writer of this epoch and all earlier ones have ended, so the next writer need not wait for their leases. */
  readonly ended?: WriterEpoch
}

/** Sent by a file server to its supervisor. Times are those of `bootTimeMs`. */
export interface LeaseRenewal {
  readonly untilMs: number
  /** Only for a writer. */
  readonly opening?: {
    readonly epoch: number
    /** @see previousEpoch */
    readonly previousEpoch: number
    readonly endedAtMs: number
  }
}

/** @throws SystemError `InvalidField` */
export function leaseField(value: unknown, path: string): LeaseSettings {
  const { ended } = fields(value, path, [], ['ended'])
  if (ended === undefined) return {}
  const { volume, epoch } = fields(ended, `${path}.ended`, ['volume', 'epoch'])
  return { ended: { volume: text(volume, `${path}.ended.volume`), epoch: integer(epoch, `${path}.ended.epoch`, 0) } }
}
