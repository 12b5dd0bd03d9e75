/** Loaded by `NODE_OPTIONS`: moves the wall clock of a program by `CLOCK_SKEW_MS`. Namespaces cannot do that. */
const skewMs = Number(process.env.CLOCK_SKEW_MS)
const trueNow = Date.now

Date.now = () => trueNow() + skewMs
globalThis.Date = new Proxy(Date, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length === 0 ? [Date.now()] : args, newTarget),
})
