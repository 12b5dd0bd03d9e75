/** Formats a number of bytes for users. */
const GIB = 2 ** 30
const MIB = 2 ** 20

export const sizeText = (bytes: number): string =>
  bytes < GIB ? `${Math.floor(bytes / MIB)} MiB` : `${(Math.floor((10 * bytes) / GIB) / 10).toFixed(1)} GiB`

const UNITS = ['', 'k', 'm', 'g', 't']

/** @param text such as `64 MiB`, `64M` or `64mb`, which all mean 64 * 2^20 bytes @returns undefined when it has another form */
export function parseBytes(text: string): number | undefined {
  const [, number, unit = ''] = /^(\d{1,15}(?:\.\d+)?)\s*([kmgt]?)(?:i?b)?$/i.exec(text.trim()) ?? []
  const bytes = Number(number) * 1024 ** UNITS.indexOf(unit.toLowerCase())
  return Number.isSafeInteger(bytes) ? bytes : undefined
}
