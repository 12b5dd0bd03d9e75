/**
 * The limit for all temporary files of an instance. They are on a disk that the storage nodes use as well, which one query could
 * fill otherwise.
 */
const MIB = 1 << 20
/** The share of the free disk that the temporary files of one instance may use. */
const SHARE = 0.5
/** Small sorts still work on a disk that is nearly full. */
const LIMIT_BYTES_MIN = 64 * MIB
/** Users are warned once when the files reach this share of the limit. */
const WARN_SHARE = 0.7

/** The files are only looked at after the free space has fallen by this: looking at them takes milliseconds, and requests. */
const UNNOTICED_BYTES = 32 * MIB

/** Decides when temporary files have to be looked at. */
export class FreeSpaceWatch {
  /** Free space when the files were last looked at; infinite while they are large, so that they are looked at each time. */
  #freeBytes = 0

  /** @returns whether the files may have grown */
  check(freeBytes: number): boolean {
    if (freeBytes <= this.#freeBytes - UNNOTICED_BYTES) return true
    this.#freeBytes = Math.max(freeBytes, this.#freeBytes)
    return false
  }

  /** Notes the free space, after the files were checked. */
  update(freeBytes: number, level: TemporaryUsage['level']): void {
    this.#freeBytes = level === 'fine' ? freeBytes : Number.POSITIVE_INFINITY
  }
}

export interface TemporaryFiles {
  /** Sizes by the process or session that has written them. */
  readonly bytes: ReadonlyMap<number, number>
  /** The free space on the disk of these files. */
  readonly freeBytes: number
}

export interface TemporaryUsage {
  readonly usedBytes: number
  readonly limitBytes: number
  readonly level: 'fine' | 'large' | 'too-large'
  /** The process or session that has written most. */
  readonly largest: { readonly owner: number; readonly bytes: number } | null
}

/** @param reservedBytes free space that the files must leave */
export function checkUsage({ bytes, freeBytes }: TemporaryFiles, reservedBytes: number): TemporaryUsage {
  let usedBytes = 0
  let largest: TemporaryUsage['largest'] = null
  for (const [owner, used] of bytes) {
    usedBytes += used
    if (largest === null || used > largest.bytes) largest = { owner, bytes: used }
  }
  // What they use already counts as free.
  const availableBytes = freeBytes + usedBytes - reservedBytes
  const limitBytes = Math.max(Math.floor(availableBytes * SHARE), LIMIT_BYTES_MIN)
  const level = usedBytes > limitBytes ? 'too-large' : usedBytes > limitBytes * WARN_SHARE ? 'large' : 'fine'
  return { usedBytes, limitBytes, level, largest }
}
