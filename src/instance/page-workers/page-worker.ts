/** A thread that checks and compresses the pages of a `PageRing` until it is terminated. */
import { flushCompileCache } from 'node:module'
import { parentPort, workerData } from 'node:worker_threads'
import { engineNamed } from '../../engine/engines.ts'
import { Compressor } from '../../protocol/compression.ts'

import { INCOMPRESSIBLE, PageRing, type PreparePage, type RingMemory, TORN } from './page-ring.ts'

export interface PageWorkerStart {
  /** `EngineKind.name` */
  readonly engine: string
  readonly memory: RingMemory
}

const { engine, memory } = workerData as PageWorkerStart
const { pageCheckOf } = await engineNamed(engine).files.rules()
if (pageCheckOf === undefined) throw new Error('the pages of this engine cannot be checked')
const ring = new PageRing(memory)
const compressor = new Compressor()

const prepare: PreparePage = (page, path, offset) => {
  if (!pageCheckOf(path)(page, offset)) return TORN
  const length = compressor.compress(page, page)
  return length < 0 ? INCOMPRESSIBLE : length
}

// Timers never run in this thread. Without saved code, the next one would need 20 MB more to compile it.
flushCompileCache()
parentPort?.postMessage('ready')
for (;;) ring.work(prepare)
