/** The alert rules and the dashboard in `deploy/`. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export const PROMETHEUS_FOLDER = join(import.meta.dirname, '../../../deploy/prometheus')

export const readPrometheusFile = (name: string): string => readFileSync(join(PROMETHEUS_FOLDER, name), 'utf8')

interface Dashboard {
  readonly panels: readonly { readonly title: string; readonly targets?: readonly { readonly expr: string }[] }[]
}

const dashboardText = readFileSync(join(PROMETHEUS_FOLDER, '../grafana/borealis.json'), 'utf8')

/** The queries of the dashboard, with values for Grafana's variables. */
export const PANEL_QUERIES = (JSON.parse(dashboardText) as Dashboard).panels.flatMap(({ title, targets = [] }) =>
  targets.map(({ expr }) => ({
    title,
    query: expr.replace(/\$(region|cluster)\b/g, '.*').replaceAll('$__rate_interval', '1m'),
  })),
)

/** The metrics that rules and dashboard use. A histogram has one name for all its series. */
export const USED_METRICS = new Set(
  `${readPrometheusFile('alerts.yml')}${dashboardText}`
    .match(/\bborealis_\w+/g)
    ?.map((name) => name.replace(/(?<=_seconds)_(count|sum|bucket)$/, '')),
)
