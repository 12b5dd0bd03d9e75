/**
 * Loaded by `NODE_OPTIONS`: moves the wall clock of a program by the `ms` in this module's URL. Namespaces cannot do that. With
 * `file` instead, the number is in that file, and the clock jumps when it changes.
 */
import { readFileSync } from 'node:fs'

const { searchParams } = new URL(import.meta.url)
const file = searchParams.get('file')
let skewMs = Number(searchParams.get('ms'))
const trueNow = Date.now

function readSkew(path: string): void {
  try {
    skewMs = Number(readFileSync(path, 'utf8'))
  } catch {
    // A sandbox hides the file, or the test has ended.
  }
}

if (file !== null) {
  readSkew(file)
  setInterval(readSkew, 100, file).unref()
}

Date.now = () => trueNow() + skewMs
globalThis.Date = new Proxy(Date, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length === 0 ? [Date.now()] : args, newTarget),
})
