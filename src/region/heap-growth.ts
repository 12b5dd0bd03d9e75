/** Bounds the garbage in the heap of a region process. */
import { setFlagsFromString } from 'node:v8'

/** Smaller regions keep V8's default: after a change of its flags, V8 rejects all cached code, which slows starts. */
const CLUSTERS_MIN = 50

let isLimited = false

/**
 * Limits the growth of the heap. On a machine with much memory, V8 lets the heap grow to four times its live objects before it
 * collects them. With 1,000 clusters, that garbage is more than all that the region needs (`npm run bench -- scale`).
 */
export function limitHeapGrowth(clusters: number): void {
  if (isLimited || clusters < CLUSTERS_MIN) return
  isLimited = true
  setFlagsFromString('--heap-growing-percent=50')
}
