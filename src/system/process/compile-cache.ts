/**
 * Node keeps compiled code in the folder `NODE_COMPILE_CACHE`, and writes it when a process exits normally. Processes of instances
 * are usually killed, and the next ones would compile everything again.
 */
import { flushCompileCache } from 'node:module'

/** The delay after which clients of a new instance have had their first answers. */
const AFTER_MS = 3000

/** Saves the code of all modules that are loaded by then. This takes time only if some of it is new. */
export function saveCompiledCode(): void {
  setTimeout(flushCompileCache, AFTER_MS).unref()
}
