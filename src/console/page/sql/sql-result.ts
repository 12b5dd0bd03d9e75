/** The results of a run: a list of its statements if there are several, and the rows of one. */
import { useMemo, useState } from 'preact/hooks'
import { hasCode, messageOf } from '../api/transport.ts'
import { download } from '../ui/download.ts'
import { badge, button, copyButton, notice } from '../ui/elements.ts'
import { countText, durationText, timeText } from '../ui/format.ts'
import { html, type View } from '../ui/html.ts'
import { table } from '../ui/table.ts'
import { csvOf, fileName, jsonOf, type Rows } from './result-files.ts'
import type { Outcome, ScriptRun } from './sql-session.ts'

const NUMBER_TYPE = /^(?:(?:tiny|small|medium|big)?(?:int|serial)(?:eger|\d)?|float\d?|double|numeric|decimal|oid)\b/i
/** Excel reads a file without a byte-order mark in the encoding of the locale. */
const BYTE_ORDER_MARK = '\ufeff'
const EXCERPT_CHARS = 90

const rowCount = ({ rows, isTruncated }: Rows): string =>
  `${isTruncated ? 'The first ' : ''}${countText(rows.length, 'row')}`

function outcomeView({ result, tookMs }: Outcome, atMs: number | undefined): View {
  if ('message' in result) return notice('good', `${result.message} ${durationText(tookMs)}`)
  const { columns, rows, isTruncated } = result
  const { text: csv, escapedCells } = csvOf(result)
  const small = { look: 'small' }
  return html`
    <div class="card-head">
      <p><strong>${rowCount(result)}</strong><span class="muted"> in ${durationText(tookMs)}${atMs !== undefined && `, as of ${timeText(atMs)}`}</span></p>
      <div class="tools">
        ${copyButton('the rows', csv, 'Copy as CSV')}
        ${button('Download CSV', () => download(fileName(result, 'csv'), BYTE_ORDER_MARK + csv), small)}
        ${button('Download JSON', () => download(fileName(result, 'json'), jsonOf(result)), small)}
      </div>
    </div>
    ${isTruncated && notice('busy', 'There are more rows, which downloads also lack. A result ends at the chosen number of rows, or at 1 MiB.')}
    ${escapedCells > 0 && notice('quiet', `CSV adds an apostrophe to ${countText(escapedCells, 'cell')} that a spreadsheet could take for a formula. JSON has the exact values.`)}
    <div class="rows" aria-live="off">${table({
      label: 'Result',
      rows,
      none: columns.map(({ name }) => name).join(', '),
      columns: columns.map(({ name, type }, index) => ({
        title: name || '(no name)',
        look: NUMBER_TYPE.test(type) ? 'number' : '',
        cell: (row: Rows['rows'][number]) => row[index] ?? html`<i class="muted">NULL</i>`,
      })),
    })}</div>`
}

function statementTable({ statements, outcomes }: ScriptRun, shown: number, show: (index: number) => void): View {
  function resultCell(index: number): View {
    const result = outcomes[index]?.result
    if (result === undefined) return index === outcomes.length ? badge('error', 'bad') : badge('not run', 'quiet')
    if ('message' in result) return result.message
    const label = `${rowCount(result)} of statement ${index + 1}`
    return button(rowCount(result), () => show(index), { look: 'link small', label })
  }
  const excerpt = (sql: string): string => (sql.length > EXCERPT_CHARS ? `${sql.slice(0, EXCERPT_CHARS)}…` : sql)
  return html`<div class="statements" aria-live="off">${table({
    label: 'Statements',
    rows: statements.map((statement, index) => ({ ...statement, index, tookMs: outcomes[index]?.tookMs })),
    none: '',
    isSelected: ({ index }) => index === shown,
    columns: [
      { title: 'Line', look: 'number', cell: ({ line }) => line },
      { title: 'Statement', look: 'wide', cell: ({ sql }) => html`<code>${excerpt(sql)}</code>` },
      { title: 'Outcome', cell: ({ index }) => resultCell(index) },
      { title: 'Time', look: 'number minor', cell: ({ tookMs }) => tookMs !== undefined && durationText(tookMs) },
    ],
  })}</div>`
}

const errorText = (error: unknown): string =>
  `${messageOf(error)}${hasCode(error, /^Unreachable/) ? ' The statement may have taken effect.' : ''}`

function summary({ statements, outcomes, error }: ScriptRun): View {
  const failed = statements[outcomes.length]
  if (failed === undefined) return notice('good', `${countText(outcomes.length, 'statement')} ran.`)
  const place = `statement ${outcomes.length + 1} of ${statements.length}, in line ${failed.line}`
  return notice('bad', `Stopped at ${place}: ${errorText(error)}`)
}

/** Shows the last rows first. Each run remounts it. */
export function ScriptResult({ run }: { readonly run: ScriptRun }): View {
  const { statements, outcomes, error, atMs } = run
  const isScript = statements.length > 1
  const [shown, show] = useState(isScript ? outcomes.findLastIndex(({ result }) => 'rows' in result) : 0)
  // Typing must not render thousands of rows again.
  return useMemo(
    () => [
      isScript
        ? [summary(run), statementTable(run, shown, show)]
        : error !== undefined && notice('bad', errorText(error)),
      outcomes[shown] && outcomeView(outcomes[shown], atMs),
    ],
    [run, shown],
  )
}
