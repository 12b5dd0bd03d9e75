/** `cluster modify --set` and `--reset`: checks the values as the API does, stores them, and finds out what the instances do with them. */
import {
  checkCount,
  checkWithEngine,
  definitionNamed,
  parseParameterValues,
} from '../../api/rds/requests/parameter-values.ts'
import { isServerless } from '../../cluster/decisions/pause.ts'
import type { FamilyParameters } from '../../cluster/parameters/engine-parameters.ts'
import { isFormula } from '../../cluster/parameters/parameter-formula.ts'
import { groupParameterName, refusalsText } from '../../cluster/parameters/parameter-refusals.ts'
import { changeParameters, deliverParameters } from '../../control/cluster-parameters.ts'
import type { RegionControl } from '../../control/region-control.ts'
import { engineNamed } from '../../engine/engines.ts'
import type {
  ParameterDefinition,
  ParameterDefinitions,
  RefusedParameter,
} from '../../engine/interface/parameter-definition.ts'
import { accountDatabase } from '../../records/accounts/account.ts'
import type { ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { requireFeature } from '../../records/clusters/kind-features.ts'
import { parameterFamily } from '../../records/resources/parameter-family.ts'
import { type ParameterValue, parameterValues } from '../../records/resources/parameter-groups.ts'
import { UserError } from '../../system/user-error.ts'
import type { ParameterEffect, ParameterRequest, ParameterResult } from '../messages/parameter-messages.ts'

/** The longest useful values are lists, such as `sql_mode`, of a few hundred characters. */
const VALUE_CHARS_MAX = 4096

/** @throws ApiError, UserError */
function parseRequest(definitions: ParameterDefinitions, { set, reset }: ParameterRequest) {
  checkCount(set.length + reset.length)
  const given = set.map(([ParameterName, ParameterValue]) => {
    if (ParameterValue.length > VALUE_CHARS_MAX)
      throw new UserError(`the value of ${ParameterName} is longer than ${VALUE_CHARS_MAX} characters`)
    const isStatic = definitions.get(ParameterName.toLowerCase())?.applyType === 'static'
    return { ParameterName, ParameterValue, ApplyMethod: isStatic ? 'pending-reboot' : 'immediate' } as const
  })
  const values = parseParameterValues(definitions, 'cluster', given)
  const changed = [...set.map(([name]) => name), ...reset].map((name) => definitionNamed(definitions, 'cluster', name))
  const repeated = changed.find((each, i) => changed.indexOf(each) !== i)
  if (repeated !== undefined) throw new UserError(`${repeated.name} is given more than once`)
  return { values, changed }
}

function needsReboot(
  changed: readonly ParameterDefinition[],
  before: ReadonlyMap<string, ParameterValue>,
  after: readonly ParameterValue[],
): boolean {
  return changed.some(({ name, applyType, defaultValue }) => {
    const [old, now] = [before.get(name), after.find((each) => each.name === name)]
    return applyType === 'static' && (old?.value ?? defaultValue) !== (now?.value ?? defaultValue)
  })
}

/** MySQL reports a value that has failed until its next start, so the name alone does not tell. Instances evaluate formulas. */
const isRefusalOf = (engine: string, refused: RefusedParameter, { name, value }: ParameterValue): boolean =>
  refused.name === name
    ? refused.value === value || isFormula(value)
    : groupParameterName(engine, refused.name) === name

/** @returns what an engine has said against one of these values; undefined if none has */
function refusalOf(control: RegionControl, { name, engine }: ClusterRecord, values: readonly ParameterValue[]) {
  const { seen } = control.observer.observe()
  for (const instance of control.store.instancesOf(name).filter((each) => control.isAvailable(each))) {
    const refused = (seen.get(instance.name)?.report?.refusedParameters ?? []).filter((each) =>
      values.some((value) => isRefusalOf(engine, each, value)),
    )
    if (refused.length > 0) return `${instance.name} rejects ${refusalsText(engine, refused)}`
  }
  return undefined
}

function effectOn(
  control: RegionControl,
  { account, engine, hasPausedJobs }: ClusterRecord,
  instance: InstanceRecord,
  { name, level, applyType }: ParameterDefinition,
  isConfirmed: boolean,
): ParameterEffect {
  const { ignoredByServerless, withoutJobs } = engineNamed(engine).parameters
  if (isServerless(instance) && ignoredByServerless.includes(name)) return { is: 'ignored-by-serverless' }
  if (hasPausedJobs && Object.hasOwn(withoutJobs, name)) return { is: 'jobs-paused' }
  const group = instance.settings.parameterGroup
  const own = parameterValues(accountDatabase(control.store.database, account), 'instance', group).get(name)
  if (own !== undefined && level === 'any') return { is: 'overridden', group, value: own.value }
  if (!control.isAvailable(instance)) return { is: 'pending-start' }
  if (applyType === 'static' && instance.pendingReboot.includes('cluster')) return { is: 'pending-reboot' }
  return { is: isConfirmed ? 'applied' : 'unconfirmed' }
}

export async function setParameters(
  control: RegionControl,
  parameters: FamilyParameters,
  request: ParameterRequest,
): Promise<ParameterResult> {
  const { store } = control
  const found = store.cluster(request.name)
  if (found === undefined) throw new UserError(`there is no cluster ${request.name}: see borealis cluster list`)
  requireFeature(found, 'rdsApi')
  const family = parameterFamily(found)
  const current = (): ClusterRecord => {
    const now = store.clusterById(found.resourceId)
    if (now?.name === found.name && parameterFamily(now) === family) return now
    throw new UserError(`cluster ${found.name} was renamed, upgraded or deleted meanwhile`)
  }
  const { values, changed } = parseRequest(await parameters.definitions(family), request)
  await checkWithEngine(parameters, family, values)

  const before = current()
  const original = before.settings.parameterGroup
  const earlier = parameterValues(accountDatabase(store.database, before.account), 'cluster', original)
  const reset = changed.slice(values.length).map(({ name }) => name)
  const undo = changeParameters(control, before, {
    set: values,
    reset,
    needsReboot: needsReboot(changed, earlier, values),
  })
  const isConfirmed = await deliverParameters(control, before.name)
  const cluster = current()
  const refusal = refusalOf(control, cluster, values)
  if (refusal !== undefined) {
    undo()
    await deliverParameters(control, cluster.name)
    throw new UserError(`${refusal}: ${cluster.name} keeps its parameters`)
  }
  const group = cluster.settings.parameterGroup
  const instances = store.instancesOf(cluster.name).filter(({ stage }) => stage === 'live')
  return {
    group,
    copiedFrom: group === original ? null : original,
    parameters: changed.map((definition, i) => ({
      name: definition.name,
      value: request.set[i]?.[1] ?? null,
      effects: Object.fromEntries(
        instances.map((each) => [each.name, effectOn(control, cluster, each, definition, isConfirmed)]),
      ),
    })),
  }
}
