/** Starts the parser's threads, also after this process has given up root and may be unable to read the installation. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'

/** The resolved imports and the files that a thread needs; empty until `preloadParserThread`. */
let preloaded = new Map<string, unknown>()

/** Runs in the thread from its source text, so it can refer to nothing outside itself. */
function boot(load: (url: string) => Promise<unknown>): void {
  const fs = process.getBuiltinModule('node:fs')
  const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads')
  const { url, cache, isPreload } = workerData
  const cached = <T>(key: string, read: () => T): T => cache.getOrInsertComputed(key, read)
  process.getBuiltinModule('node:module').registerHooks({
    resolve: (name, from, next) => ({
      ...cached(`${from.parentURL} ${name}`, () => next(name, from)),
      shortCircuit: true,
    }),
    load: (file, context, next) => ({ ...cached(file, () => next(file, context)), shortCircuit: true }),
  })
  // libpg-query reads its WebAssembly with this function.
  const { readFileSync } = fs
  const read = (path: string, options: never) => cached(`read ${path}`, () => readFileSync(path, options))
  Object.assign(fs, { readFileSync: read })
  void load(url).then(() => isPreload && parentPort?.postMessage(cache))
}

export function startParserThread(isPreload = false): Worker {
  const workerData = { url: new URL('parser-worker.ts', import.meta.url).href, cache: preloaded, isPreload }
  // Node would read the modules that `execArgv` and `NODE_OPTIONS` of this process import.
  const env = { ...process.env, NODE_OPTIONS: '' }
  // The compiler would give an `import()` in `boot` a helper function that the thread lacks.
  return new Worker(`(${boot})((url) => import(url))`, { eval: true, name: 'parser', execArgv: [], env, workerData })
}

/** Runs a thread once, and keeps what it has read for later ones. */
export async function preloadParserThread(): Promise<void> {
  const thread = startParserThread(true)
  ;[preloaded] = await once(thread, 'message')
  void thread.terminate()
}
