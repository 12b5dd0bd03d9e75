/** Bounds the garbage in the heap of a region process. */
import { setFlagsFromString } from 'node:v8'

/**
 * Limits the growth of the heap. On a machine with much memory, V8 lets the heap grow to four times its live objects before it
 * collects them. With 1,000 clusters, that garbage is more than all that the region needs (`npm run bench -- scale`).
 */
export const limitHeapGrowth = (): void => setFlagsFromString('--heap-growing-percent=50')
