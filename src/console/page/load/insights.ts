/** Reads the load of an instance from Performance Insights. */
import type { Instance } from '../api/clusters.ts'
import { callJson } from '../api/services.ts'
import { nowMs } from '../api/transport.ts'
import { periodSeconds, type TimeRange } from './time-range.ts'

export interface Dimension {
  readonly title: string
  /** The title of a column with its values. */
  readonly singular: string
  readonly group: string
  /** The dimension that identifies a value. */
  readonly id: string
  /** The dimension that is shown. */
  readonly text: string
}

const named = (title: string, singular: string, group: string): Dimension => ({
  ...{ title, singular, group },
  ...{ id: `${group}.name`, text: `${group}.name` },
})

export const DIMENSIONS = {
  statements: {
    ...named('Statements', 'Statement', 'db.sql_tokenized'),
    ...{ id: 'db.sql_tokenized.id', text: 'db.sql_tokenized.statement' },
  },
  waits: named('Waits', 'Wait event', 'db.wait_event'),
  users: named('Users', 'User', 'db.user'),
  databases: named('Databases', 'Database', 'db'),
  applications: named('Applications', 'Application', 'db.application'),
  hosts: named('Hosts', 'Host', 'db.host'),
} as const satisfies Record<string, Dimension>

export type DimensionName = keyof typeof DIMENSIONS

type Dimensions = Readonly<Record<string, string | undefined>>

/** The number of layers in the chart, besides the rest. */
const LAYERS_MAX = 8
const KEYS_MAX = 25
const LOAD = 'db.load.avg'

const pi = <Output>(operation: string, { resourceId }: Instance, input: object): Promise<Output> =>
  callJson('pi', operation, { ServiceType: 'RDS', Identifier: resourceId, ...input })

const times = (range: TimeRange) => ({
  StartTime: range.fromMs / 1000,
  EndTime: range.toMs / 1000,
  PeriodInSeconds: periodSeconds(range, nowMs()),
})

const textOf = (dimensions: Dimensions | undefined, { text }: Dimension): string => dimensions?.[text] || '(none)'

/** Values for each period; null: it was not sampled. */
export type Values = readonly (number | null)[]

export interface LoadSeries {
  readonly range: TimeRange
  readonly periodMs: number
  /** The end of each period. */
  readonly endsMs: readonly number[]
  readonly total: Values
  /** Highest first, but after the processor time, which the line of the processors limits. */
  readonly layers: readonly { readonly name: string; readonly values: Values }[]
  /** Seconds between samples. */
  readonly intervals: Values
  readonly processors: number | undefined
}

interface Metric {
  readonly Key: { readonly Metric: string; readonly Dimensions?: Dimensions }
  readonly DataPoints: readonly { readonly Timestamp: number; readonly Value?: number }[]
}

export async function readSeries(instance: Instance, range: TimeRange, by: Dimension): Promise<LoadSeries> {
  const [INTERVAL, PROCESSORS] = ['db.sampling_interval.avg', 'os.general.numVCPUs.avg']
  const MetricQueries = [
    { Metric: LOAD, GroupBy: { Group: by.group, Limit: LAYERS_MAX } },
    { Metric: INTERVAL },
    { Metric: PROCESSORS },
  ]
  const input = { ...times(range), MetricQueries }
  const { MetricList } = await pi<{ MetricList: readonly Metric[] }>('GetResourceMetrics', instance, input)
  const find = (name: string) => MetricList.find(({ Key }) => Key.Metric === name && Key.Dimensions === undefined)
  const valuesOf = (metric: Metric | undefined): Values => metric?.DataPoints.map(({ Value }) => Value ?? null) ?? []
  return {
    range,
    periodMs: input.PeriodInSeconds * 1000,
    endsMs: find(LOAD)?.DataPoints.map(({ Timestamp }) => Timestamp * 1000) ?? [],
    total: valuesOf(find(LOAD)),
    layers: MetricList.flatMap((each) =>
      each.Key.Dimensions ? { name: textOf(each.Key.Dimensions, by), values: valuesOf(each) } : [],
    ).sort((a, b) => Number(b.name === 'CPU') - Number(a.name === 'CPU')),
    intervals: valuesOf(find(INTERVAL)),
    processors: valuesOf(find(PROCESSORS)).findLast((value) => value !== null) ?? undefined,
  }
}

/** The titles of statistics of statements, and the names that engines have for them. */
export const STATISTICS = [
  ['Calls/s', 'calls_per_sec', 'count_star_per_sec'],
  ['ms/call', 'avg_latency_per_call', 'sum_timer_wait_per_call'],
  ['Rows/call', 'rows_per_call', 'sum_rows_sent_per_call'],
] as const

const STATISTICS_TYPE = 'db.sql_tokenized.stats'
/** The names of `STATISTICS`, by the resource id of the instance. */
const statisticNames = new Map<string, string[]>()

/** Finds the names that an instance has. A user who may not list them sees no statistics. */
async function findStatisticNames(instance: Instance): Promise<string[]> {
  const known = statisticNames.get(instance.resourceId)
  if (known !== undefined) return known
  const listed: string[] = []
  let NextToken: string | undefined
  do {
    const input = { MetricTypes: [STATISTICS_TYPE], NextToken }
    const page: MetricPage = await pi<MetricPage>('ListAvailableResourceMetrics', instance, input).catch(() => ({}))
    if (page.Metrics === undefined) return []
    listed.push(...page.Metrics.map(({ Metric }) => Metric))
    NextToken = page.NextToken
  } while (NextToken !== undefined)
  const names = STATISTICS.flatMap(([, ...all]) => all.map((name) => `${STATISTICS_TYPE}.${name}`))
  const available = names.filter((name) => listed.includes(name))
  statisticNames.set(instance.resourceId, available)
  return available
}

interface MetricPage {
  readonly Metrics?: readonly { readonly Metric: string }[]
  readonly NextToken?: string
}

export interface LoadShare {
  readonly id: string
  readonly name: string
  /** Average active sessions. */
  readonly load: number
  readonly parts: readonly { readonly name: string; readonly load: number }[]
  /** Values in the order of `STATISTICS`; undefined: the engine has none for it. */
  readonly statistics: readonly (number | undefined)[] | undefined
}

interface DimensionKeys {
  readonly Keys?: readonly {
    readonly Dimensions: Dimensions
    readonly Total: number
    readonly Partitions?: number[]
    readonly AdditionalMetrics?: Readonly<Record<string, number>>
  }[]
  readonly PartitionKeys?: readonly { readonly Dimensions: Dimensions }[]
}

interface ShareChoice {
  readonly of: Dimension
  readonly by?: Dimension
  /** The id of the only statement that counts. */
  readonly statement?: string
}

/** Lists the values of a dimension with the highest load. */
export async function readShares(
  instance: Instance,
  range: TimeRange,
  { of, by, statement }: ShareChoice,
): Promise<LoadShare[]> {
  const names = of === DIMENSIONS.statements ? await findStatisticNames(instance) : undefined
  const { Keys = [], PartitionKeys = [] } = await pi<DimensionKeys>('DescribeDimensionKeys', instance, {
    ...times(range),
    Metric: LOAD,
    AdditionalMetrics: names,
    GroupBy: { Group: of.group, Limit: KEYS_MAX },
    PartitionBy: by && by !== of ? { Group: by.group, Limit: LAYERS_MAX } : undefined,
    Filter: statement === undefined ? undefined : { [DIMENSIONS.statements.id]: statement },
  })
  return Keys.map(({ Dimensions, Total: load, Partitions, AdditionalMetrics: metrics }) => {
    const name = textOf(Dimensions, of)
    const parts = Partitions?.map((part, index) => ({
      name: textOf(PartitionKeys[index]?.Dimensions, by ?? of),
      load: part,
    }))
    const statistics = metrics && names?.map((each) => metrics[each])
    return { id: Dimensions[of.id] ?? '', name, load, statistics, parts: parts?.length ? parts : [{ name, load }] }
  })
}

export interface Detail {
  readonly isAvailable: boolean
  /** The reason if it is not available. */
  readonly text: string
}

export async function readStatement(instance: Instance, id: string, what: 'statement' | 'plan'): Promise<Detail> {
  const input = { Group: 'db.sql', GroupIdentifier: id, RequestedDimensions: [`db.sql.${what}`] }
  const { Dimensions } = await pi<{ Dimensions: { Value?: string; Status: string }[] }>(
    'GetDimensionKeyDetails',
    instance,
    input,
  )
  return {
    isAvailable: Dimensions[0]?.Status === 'AVAILABLE',
    text: Dimensions[0]?.Value ?? `The ${what} is not known.`,
  }
}
