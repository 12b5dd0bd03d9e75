/** The history of clusters in `borealis status`. */
import type { HistoryFigures } from '../../cluster/decisions/history-budget.ts'
import { sizeText } from '../../system/text/size-text.ts'
import { formatTable } from '../output/table.ts'

const size = (bytes: number | null): string | null => (bytes === null ? null : sizeText(bytes))

function warnings({ cluster, problem, fits, neededBytes }: HistoryFigures): string[] {
  const growth = `at its current growth, the history of ${cluster} needs ${size(neededBytes)} in each copy`
  return [
    ...(problem === null ? [] : [`the history of ${cluster} exceeds its budget: ${problem}`]),
    ...(fits === false ? [`${growth}, which will not fit: see docs/operate/history.md#sizing-a-disk`] : []),
  ]
}

export function historyTexts(histories: readonly HistoryFigures[]): string[] {
  if (histories.length === 0) return []
  const rows = histories.map(({ cluster, since, bytes, budgetBytes, growthBytesPerDay, fits }) => [
    cluster,
    since.replace(/\.\d+Z$/, 'Z'),
    size(bytes),
    size(budgetBytes),
    size(growthBytesPerDay),
    fits === null ? null : fits ? 'yes' : 'no',
  ])
  return [
    formatTable([['HISTORY OF', 'SINCE', 'SIZE', 'BUDGET', 'PER DAY', 'FITS'], ...rows]),
    ...histories.flatMap(warnings),
  ]
}
