/** The charts of a cluster of any kind, with its alarms and events. The time range is in the address. */
import { h } from 'preact'
import { describeEvents, type EventSource, type RdsEvent } from '../api/events.ts'
import { messageOf, nowMs } from '../api/transport.ts'
import { colourAt } from '../load/palette.ts'
import { chosenRange, goLive, LENGTHS, rangeQuery } from '../load/range-choice.ts'
import type { TimeRange } from '../load/time-range.ts'
import { badge, button, card, notice, segments, type Tone, whenLoaded } from '../ui/elements.ts'
import { durationText, timeText } from '../ui/format.ts'
import { type Loaded, useLoaded, useObservable } from '../ui/hooks.ts'
import { html, type View } from '../ui/html.ts'
import { changeQuery, route } from '../ui/route.ts'
import { table } from '../ui/table.ts'
import { type Alarm, isoTime, readAlarms, readCharts } from './cloudwatch.ts'
import { MetricChart } from './metric-chart.ts'
import { type Chart, type Metric, periodsOf } from './metric-series.ts'

/** The interval of the region's samples. */
const POLL_MS = 10_000
/** The lengths between CloudWatch's resolution and the day for which the region keeps metrics. */
const KEPT_LENGTHS = LENGTHS.filter(([minutes]) => Number(minutes) >= 15 && Number(minutes) <= 1440)
const MARKS_MAX = 200

const COMPARISONS: Readonly<Record<string, string>> = {
  GreaterThanThreshold: '>',
  GreaterThanOrEqualToThreshold: '≥',
  LessThanThreshold: '<',
  LessThanOrEqualToThreshold: '≤',
}

const TONES: Readonly<Record<string, Tone>> = { ALARM: 'bad', OK: 'good' }
const stateBadge = (state: string): View => badge(state, TONES[state] ?? 'quiet')

export interface MetricsPanelProps {
  readonly charts: readonly Chart[]
  readonly source: EventSource
  /** Whether a metric belongs to the cluster, so that its alarms are shown. */
  readonly owns: (metric: Metric) => boolean
  /** Returns further controls for a time range. */
  readonly tools?: (range: TimeRange) => View
}

const alarmTable = (alarms: readonly Alarm[]): View =>
  table({
    label: 'Alarms',
    rows: alarms,
    keyOf: ({ name }) => name,
    none: 'No CloudWatch alarm watches this cluster.',
    columns: [
      { title: 'Name', look: 'wide', cell: ({ name }) => name },
      {
        title: 'Condition',
        look: 'minor',
        cell: ({ metric, comparison, threshold }) => [
          `${metric.name} ${COMPARISONS[comparison] ?? comparison} ${threshold.toLocaleString('en')}`,
          html`<small>${Object.values(metric.dimensions).join(', ')}</small>`,
        ],
      },
      { title: 'State now', cell: ({ state }) => stateBadge(state) },
    ],
  })

function markTable(events: readonly RdsEvent[], alarms: readonly Alarm[], { fromMs, toMs }: TimeRange): View {
  const changes = alarms.flatMap(({ name, changes }) =>
    changes.map(({ atMs, to }) => ({ atMs, source: name, message: html`Changed to ${stateBadge(to)}` })),
  )
  const marks = [...events, ...changes].filter(({ atMs }) => atMs >= fromMs && atMs <= toMs)
  return [
    table({
      label: 'Events and changes of alarms',
      rows: marks.sort((a, b) => b.atMs - a.atMs).slice(0, MARKS_MAX),
      none: 'There are none in this time.',
      columns: [
        { title: 'Time', look: 'time', cell: ({ atMs }) => timeText(atMs) },
        { title: 'Source', cell: ({ source }) => source },
        { title: 'Message', look: 'wide', cell: ({ message }) => message },
      ],
    }),
    marks.length > MARKS_MAX &&
      html`<p class="muted">${marks.length - MARKS_MAX} older ones are not listed: zoom in.</p>`,
  ]
}

/** A chart without marks must not suggest that nothing has happened. */
const missing = (what: string, error: unknown): View =>
  error !== undefined && notice('busy', `${what} cannot be read, so marks may be missing: ${messageOf(error)}`)

export function MetricsPanel({ charts, source, owns, tools }: MetricsPanelProps): View {
  const { fixed, minutes, range } = chosenRange(useObservable(route).query, KEPT_LENGTHS, '60')
  const key = JSON.stringify([source.name, source.instances.map(({ name }) => name), fixed ?? minutes])
  const loaded = useLoaded(
    key + JSON.stringify(charts),
    async () => {
      const periods = periodsOf(range())
      return { periods, values: await readCharts(charts, periods) }
    },
    POLL_MS,
  )
  const events: Loaded<RdsEvent[]> = useLoaded(
    key,
    () => {
      const { fromMs, toMs } = periodsOf(range())
      return describeEvents({ StartTime: isoTime(fromMs), EndTime: isoTime(toMs) }, source)
    },
    POLL_MS,
  )
  const alarms = useLoaded(key, () => readAlarms(owns, periodsOf(range()).fromMs), POLL_MS)
  const periods = loaded.data?.periods ?? periodsOf(range())
  const names = source.instances.map(({ name }) => name).sort()
  const show = ({ values }: NonNullable<typeof loaded.data>): View =>
    html`<div class="small-charts">${charts.map((chart, index) =>
      h(MetricChart, {
        ...{ key: chart.title, chart, periods, values: values[index] ?? [], events: events.data, alarms: alarms.data },
        // An instance has the same colour in every chart.
        colourOf(line) {
          const instance = names.indexOf(chart.lines[line]!.label)
          return colourAt(instance < 0 ? line : instance)
        },
        onZoom: (to) => changeQuery(rangeQuery(to)),
      }),
    )}</div>`
  const content = html`${whenLoaded(loaded, show)}
    ${missing('Events', events.error)}${missing('Alarms', alarms.error)}
    ${missing('The history of alarms', alarms.data?.find(({ historyError }) => historyError)?.historyError)}
    <div class="card-foot">
      <ul class="keys muted">
        <li><i class="event"></i>event</li><li><i class="alarm"></i>in alarm</li><li><i class="threshold"></i>threshold</li>
        <li>${fixed && html`<strong>${timeText(periods.fromMs)} to ${timeText(periods.toMs)}.</strong>`}</li>
        <li>One point for ${durationText(periods.periodMs)}. Drag in a chart to zoom.</li>
      </ul>
      <div class="tools">${fixed && button('Back to live', () => goLive(minutes), { look: 'small' })}${tools?.({ ...periods, toMs: Math.min(periods.toMs, Math.floor(nowMs() / 1000) * 1000) })}</div>
    </div>`
  const marks = events.data === undefined && !alarms.data?.length ? events : { ...events, data: events.data ?? [] }
  return html`${card('Metrics', content, segments('Last', fixed ? '' : minutes, KEPT_LENGTHS, goLive))}
    <div class="pair marks">
      ${card('Alarms', whenLoaded(alarms, alarmTable))}
      ${card(
        'In this time',
        whenLoaded(marks, (all) => markTable(all, alarms.data ?? [], periods)),
      )}
    </div>`
}
