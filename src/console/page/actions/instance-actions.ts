/** Actions on the instances of a cluster. */
import { describeClasses, describeEngines, describeGroups, familyOf } from '../api/catalog.ts'
import { type Cluster, type Instance, writerOf } from '../api/clusters.ts'
import { type Action, changed, defineAction, IDENTIFIER, simpleAction } from './action.ts'
import { SERVERLESS } from './instance-fields.ts'
import { done, trackCluster } from './progress-checks.ts'

const TIER = {
  name: 'tier',
  label: 'Promotion tier',
  type: 'number',
  rules: { required: true, min: 0, max: 15 },
  hint: 'Readers with a lower number are promoted first.',
} as const

const INSIGHTS = { name: 'hasInsights', label: 'Performance Insights, for the load chart' } as const

const classesFor = async (cluster: Cluster): Promise<string[]> =>
  (await describeClasses(cluster)).filter((each) => each !== SERVERLESS || cluster.scaling !== undefined)

export async function addInstance(cluster: Cluster, zones: readonly string[]): Promise<Action> {
  const [classes, { DefaultInstanceClass }] = await Promise.all([classesFor(cluster), describeEngines()])
  const writer = writerOf(cluster)
  let number = 1
  while (cluster.instances.some(({ name }) => name === `${cluster.name}-${number}`)) number++
  return defineAction({
    title: `Add ${writer === undefined ? 'a writer' : 'a reader'} to ${cluster.name}`,
    submit: 'Add',
    initial: {
      name: `${cluster.name}-${number}`,
      instanceClass: writer?.instanceClass ?? DefaultInstanceClass,
      zone: '',
      tier: '1',
      hasInsights: writer?.hasInsights ?? true,
    },
    fields: () => [
      { name: 'name', label: 'Name', rules: IDENTIFIER },
      { name: 'instanceClass', label: 'Instance class', choices: classes },
      { name: 'zone', label: 'Zone', choices: [['', 'The one with the fewest instances'], ...zones] },
      TIER,
      INSIGHTS,
    ],
    steps: (values) => [
      {
        operation: 'CreateDBInstance',
        input: {
          DBInstanceIdentifier: values.name,
          DBClusterIdentifier: cluster.name,
          Engine: cluster.engine,
          DBInstanceClass: values.instanceClass,
          AvailabilityZone: values.zone || undefined,
          PromotionTier: values.tier,
          EnablePerformanceInsights: values.hasInsights || undefined,
        },
      },
    ],
    track: ({ name }) => trackCluster(`Add ${name}`, cluster.name, () => done(`${name} is available`)),
  })
}

export async function modifyInstance(cluster: Cluster, instance: Instance): Promise<Action> {
  const [classes, groups] = await Promise.all([classesFor(cluster), describeGroups('DB', await familyOf(cluster))])
  const { name, instanceClass, parameterGroup, hasInsights } = instance
  const tier = String(instance.tier)
  const initial = { name, instanceClass, parameterGroup, tier, hasInsights, isImmediate: true as boolean }
  return defineAction({
    title: `Modify ${name}`,
    submit: 'Modify',
    initial,
    fields: () => [
      { name: 'name', label: 'Name', rules: IDENTIFIER },
      { name: 'instanceClass', label: 'Instance class', choices: classes },
      { name: 'parameterGroup', label: 'Parameter group', choices: [...new Set([parameterGroup, ...groups])] },
      TIER,
      INSIGHTS,
      { name: 'isImmediate', label: 'Apply immediately', hint: 'Another name or class restarts the instance.' },
    ],
    steps(values) {
      const change = {
        NewDBInstanceIdentifier: changed(initial, values, 'name'),
        DBInstanceClass: changed(initial, values, 'instanceClass'),
        DBParameterGroupName: changed(initial, values, 'parameterGroup'),
        PromotionTier: changed(initial, values, 'tier'),
        EnablePerformanceInsights: changed(initial, values, 'hasInsights'),
      }
      const input = { DBInstanceIdentifier: name, ...change, ApplyImmediately: values.isImmediate }
      return [Object.values(change).some((value) => value !== undefined) && { operation: 'ModifyDBInstance', input }]
    },
    track: ({ isImmediate }) =>
      trackCluster(`Modify ${name}`, cluster.name, ({ instances }) => {
        if (!instances.find((each) => each.resourceId === instance.resourceId)?.pending.length)
          return done('The changes are applied')
        return isImmediate ? undefined : done('Changes wait for the maintenance window')
      }),
  })
}

export const enableInsights = ({ name }: Instance): Action =>
  simpleAction({
    title: `Turn on Performance Insights for ${name}`,
    submit: 'Turn on',
    text: 'The sessions of the instance are sampled every second from now on. It does not restart.',
    steps: () => [
      { operation: 'ModifyDBInstance', input: { DBInstanceIdentifier: name, EnablePerformanceInsights: true } },
    ],
    track: () => undefined,
  })

const isOnlyWriter = ({ instances }: Cluster, name: string): boolean =>
  instances.every((each) => each.isWriter === (each.name === name))

export const rebootInstance = (cluster: Cluster, { name }: Instance): Action =>
  simpleAction({
    title: `Reboot ${name}`,
    submit: 'Reboot',
    text: `Its connections end${isOnlyWriter(cluster, name) ? ', and the cluster accepts no writes until it has started' : ''}.`,
    steps: () => [{ operation: 'RebootDBInstance', input: { DBInstanceIdentifier: name } }],
    track: () => trackCluster(`Reboot ${name}`, cluster.name, () => done(`${name} is available`)),
  })

function deletionText(cluster: Cluster, { name }: Instance): string {
  if (cluster.instances.length === 1)
    return 'The cluster keeps its data, but accepts no connections without an instance.'
  return isOnlyWriter(cluster, name)
    ? 'A reader becomes the writer. The data is kept.'
    : 'Its connections end. The data is kept.'
}

export const deleteInstance = (cluster: Cluster, instance: Instance): Action =>
  simpleAction({
    title: `Delete ${instance.name}`,
    submit: 'Delete',
    text: deletionText(cluster, instance),
    isDangerous: true,
    confirmation: instance.name,
    steps: () => [{ operation: 'DeleteDBInstance', input: { DBInstanceIdentifier: instance.name } }],
    track: () => trackCluster(`Delete ${instance.name}`, cluster.name, () => done(`${instance.name} is deleted`)),
  })
