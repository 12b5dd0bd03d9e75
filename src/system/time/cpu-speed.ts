/** Measures the speed of one core, for estimates of work that cannot be tried in advance, such as a recovery. */
import { deflateRawSync } from 'node:zlib'

/** The time of a probe on the reference host, an AMD EPYC of 2024. */
const REFERENCE_MS = 0.7
/** A busy host interrupts about a fifth of the probes, which their median ignores. */
const PROBES_KEPT = 31

/** Compresses 22 KB of digits. Native code needs no warm-up. */
function probeMs(): number {
  const text = Buffer.from(Array.from({ length: 2000 }, (_, i) => Math.imul(i * i, 0x9e37_79b1)).join())
  const startMs = performance.now()
  deflateRawSync(text)
  return performance.now() - startMs
}

export class CpuSpeed {
  readonly #probeMs: () => number
  readonly #recentMs: number[] = []

  constructor(probe = probeMs) {
    this.#probeMs = probe
  }

  /** Probes again, and returns how many times longer work takes than on the reference host. It is never below 1. */
  slowdown(): number {
    const recentMs = this.#recentMs
    do recentMs.push(this.#probeMs())
    while (recentMs.length < 3)
    if (recentMs.length > PROBES_KEPT) recentMs.shift()
    return Math.max(1, recentMs.toSorted((a, b) => a - b)[recentMs.length >> 1]! / REFERENCE_MS)
  }
}
