/** Loaded by `NODE_OPTIONS`: moves the wall clock of a program by the `ms` in this module's URL. Namespaces cannot do that. */
const skewMs = Number(new URL(import.meta.url).searchParams.get('ms'))
const trueNow = Date.now

Date.now = () => trueNow() + skewMs
globalThis.Date = new Proxy(Date, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length === 0 ? [Date.now()] : args, newTarget),
})
