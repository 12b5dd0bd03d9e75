/** The tab with the metrics of a cluster and its instances. */
import { h } from 'preact'
import type { Cluster, Instance } from '../api/clusters.ts'
import { rangeQuery } from '../load/range-choice.ts'
import { html, type View } from '../ui/html.ts'
import { clusterHref } from '../ui/route.ts'
import type { TabProps } from '../ui/tab.ts'
import type { Chart, Line } from './metric-series.ts'
import { MetricsPanel } from './metrics-panel.ts'

const namespace = 'AWS/RDS'

function chartsOf(cluster: Cluster): Chart[] {
  const instances = cluster.instances.toSorted((a, b) => a.name.localeCompare(b.name))
  const ofInstances = (name: string, among: readonly Instance[] = instances) => ({
    lines: among.map(
      ({ name: label }): Line => ({ namespace, name, label, dimensions: { DBInstanceIdentifier: label } }),
    ),
    none: 'no instance',
  })
  const dimensions = { DBClusterIdentifier: cluster.name }
  const ofCluster = (name: string, label: string): Line => ({ namespace, name, label, dimensions })
  // The writer may have been a reader before a failover.
  const replicas = instances.length === 1 && instances[0]?.isWriter ? [] : instances
  const lag = ofInstances('AuroraReplicaLag', replicas).lines
  const isSecondary = cluster.forwardingScope === 'Global'
  return [
    { title: 'CPU', statistic: 'Average', unit: 'percent', ...ofInstances('CPUUtilization') },
    { title: 'Freeable memory', statistic: 'Minimum', unit: 'bytes', ...ofInstances('FreeableMemory') },
    { title: 'Connections', statistic: 'Maximum', unit: 'count', ...ofInstances('DatabaseConnections') },
    { title: 'Commits', statistic: 'Average', unit: 'rate', ...ofInstances('CommitThroughput') },
    {
      ...{ title: 'Replica lag', statistic: 'Maximum', unit: 'ms', none: 'no reader' },
      lines: isSecondary ? [...lag, ofCluster('AuroraGlobalDBReplicationLag', 'behind the primary')] : lag,
    },
    {
      ...{ title: 'Data and history', statistic: 'Maximum', unit: 'bytes' },
      lines: [ofCluster('VolumeBytesUsed', 'data'), ofCluster('VolumeHistoryBytes', 'history')],
    },
  ]
}

export const MetricsTab = ({ cluster }: TabProps): View =>
  h(MetricsPanel, {
    charts: chartsOf(cluster),
    source: cluster,
    owns: ({ dimensions }) =>
      dimensions.DBClusterIdentifier === cluster.name ||
      cluster.instances.some(({ name }) => name === dimensions.DBInstanceIdentifier),
    tools: (range) => html`<a href=${clusterHref(cluster.name, 'load', rangeQuery(range))}>Load of this time</a>`,
  })
