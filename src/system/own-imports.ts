/**
 * Resolves imports between our own modules without the file system. For each import, Node looks for the file, its real path and its
 * `package.json`, which is a third of the time that a program needs to load. Our imports name their files exactly.
 *
 * Importing this module changes all later imports of the thread. Static imports beside it are resolved before that.
 */
import { registerHooks } from 'node:module'

/** `src`, or `dist` in an installed package. */
const ROOT = new URL('..', import.meta.url).href

registerHooks({
  resolve(specifier, context, nextResolve) {
    const { parentURL } = context
    if (!specifier.startsWith('.') || parentURL?.startsWith(ROOT) !== true) return nextResolve(specifier, context)
    const format = specifier.endsWith('.ts') ? 'module-typescript' : 'module'
    return { url: new URL(specifier, parentURL).href, format, shortCircuit: true }
  },
})
