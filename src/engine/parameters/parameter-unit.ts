/** The units of PostgreSQL's parameters in lower case, in bytes and in milliseconds. */
const UNITS: readonly Readonly<Record<string, number>>[] = [
  { b: 1, kb: 1024, '8kb': 8192, mb: 2 ** 20, '16mb': 2 ** 24, gb: 2 ** 30, tb: 2 ** 40 },
  { us: 1e-3, ms: 1, s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 },
]

/**
 * Converts a number with a unit to the parameter's unit, without its name: for a parameter in `s`, `60s` and `1min` become `60`.
 * Any other value is returned unchanged.
 */
export function inUnit(value: string, unit: string | null): string {
  const [, number, of = ''] = /^(\d+)\s*([A-Za-z]+)$/.exec(value) ?? []
  const group = UNITS.find((units) => Object.hasOwn(units, (unit ?? '').toLowerCase()))
  const from = group?.[of.toLowerCase()]
  const to = group?.[(unit ?? '').toLowerCase()]
  return from === undefined || to === undefined ? value : `${(Number(number) * from) / to}`
}
