/** The screen of `borealis top`. Pure. */
import type { LoadReport } from '../../region/status/load-report.ts'
import { formatTable } from '../output/table.ts'

export interface ScreenSize {
  readonly columns: number
  readonly rows: number
}

const LEVELS = ' ▁▂▃▄▅▆▇█'
const CHART_ROWS = 4
const NOT_SAMPLED = '·'
const BAR_CHARS = 20
const WAITS_MAX = 8

/** Names and statements come from users, and must not control the terminal. */
const printable = (text: string): string => text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, '?')

function fitted(line: string, columns: number): string {
  const letters = [...line]
  return letters.length <= columns ? line : `${letters.slice(0, columns - 1).join('')}…`
}

const loadText = (load: number): string => load.toFixed(2)
const timeText = (seconds: number): string => new Date(seconds * 1000).toISOString().slice(0, 19).replace('T', ' ')

/** Averages neighbours until the points fit. */
function narrowed(points: LoadReport['points'], columns: number): (number | null)[] {
  const step = Math.ceil(points.length / columns)
  return Array.from({ length: Math.ceil(points.length / step) }, (_, i) => {
    const sampled = points.slice(i * step, (i + 1) * step).filter((each) => each !== null)
    return sampled.length === 0 ? null : sampled.reduce((sum, each) => sum + each) / sampled.length
  })
}

function chartLines(all: LoadReport['points'], columns: number): string[] {
  const points = narrowed(all, Math.max(columns - 8, 1))
  const top = Math.max(1, ...points.map((each) => Math.ceil(each ?? 0)))
  const steps = LEVELS.length - 1
  return Array.from({ length: CHART_ROWS }, (_, line) => {
    const row = CHART_ROWS - 1 - line
    const cells = points.map((load) => {
      if (load === null) return row === 0 ? NOT_SAMPLED : ' '
      return LEVELS[Math.min(Math.max(Math.ceil((load / top) * CHART_ROWS * steps) - row * steps, 0), steps)]
    })
    return `${`${line === 0 ? top : row === 0 ? 0 : ''}`.padStart(5)} │${cells.join('')}`.trimEnd()
  })
}

function historyLine({ seconds, minutes, hours, bytes }: LoadReport['history']): string {
  const parts: string[] = []
  let oldest = Number.POSITIVE_INFINITY
  for (const [name, since, slot] of [
    ['seconds', seconds, 1],
    ['minutes', minutes, 60],
    ['hours', hours, 3600],
  ] as const) {
    // A coarser tier is only worth mentioning if it reaches further back.
    if (since === null || since + slot > oldest) continue
    parts.push(`${name} since ${timeText(since)}`)
    oldest = since
  }
  return parts.length === 0 ? 'history: none yet' : `history: ${parts.join(', ')} UTC, ${(bytes / 1e6).toFixed(1)} MB`
}

function headLines(report: LoadReport, last: string): string[] {
  const { instance, cluster, role, load, samplingInterval, history, others } = report
  const figure = load === null ? 'not sampled' : `${loadText(load)} active sessions on average`
  return [
    `${instance}, ${role} of ${cluster}: ${figure} in the last ${last}`,
    historyLine(history),
    ...((samplingInterval ?? 1) > 1 ? [`samples were up to ${samplingInterval} s apart`] : []),
    ...(others.length > 0
      ? [`now: ${others.map((each) => `${each.instance} ${loadText(each.load)}`).join(', ')}`]
      : []),
  ]
}

const tableLines = (rows: readonly (readonly string[])[]): string[] =>
  formatTable(rows.map((row) => row.map(printable))).split('\n')

/** @param last the duration as the user has typed it */
export function topText(report: LoadReport, last: string, { columns, rows }: ScreenSize): string {
  const { load, points, waits, statements } = report
  const lines = [...headLines(report, last), '', ...chartLines(points, columns)]
  if (load) {
    const share = (part: number): string => `${Math.round((100 * part) / load)}%`.padStart(4)
    const figures = (part: number): string[] => [loadText(part).padStart(6), share(part)]
    const waitRows = waits
      .slice(0, Math.min(WAITS_MAX, Math.max(1, Math.floor((rows - lines.length - 4) / 2))))
      .map((each) => [...figures(each.load), each.wait, '█'.repeat(Math.round((BAR_CHARS * each.load) / load))])
    lines.push('', ...tableLines([['  LOAD', '', 'WAIT EVENT', ''], ...waitRows]))
    const statementRows = statements.slice(0, Math.max(1, rows - lines.length - 2)).map((each) => {
      const [[wait = ''] = []] = Object.entries(each.waits).sort((a, b) => b[1] - a[1])
      return [...figures(each.load), wait.replace(/^wait\//, ''), each.text]
    })
    lines.push('', ...tableLines([['  LOAD', '', 'MOSTLY', 'STATEMENT'], ...statementRows]))
  }
  return lines
    .slice(0, rows)
    .map((line) => fitted(line, columns))
    .join('\n')
}
