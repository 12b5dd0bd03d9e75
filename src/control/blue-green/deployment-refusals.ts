/**
 * Refuses the commands on a cluster that would break its blue/green deployment (docs/use/blue-green.md#other-operations).
 * Unlike `kind-features.ts`, this applies only to users' commands: the deployment itself upgrades green.
 */
import type { DatabaseSync } from 'node:sqlite'
import { deploymentRecord } from '../../jobs/blue-green/deployment-records.ts'
import { isCancelable } from '../../jobs/blue-green/deployment-stages.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import type { Feature } from '../../records/clusters/kind-features.ts'
import { refuse } from '../../records/control-plane-error.ts'

/** The texts complete "DB cluster NAME cannot". */
type Actions = Readonly<Partial<Record<Feature, string>>>

const ON_BOTH: Actions = {
  stop: 'be stopped',
  backtrack: 'be backtracked',
  minorUpgrade: 'be upgraded',
  majorUpgrade: 'be upgraded',
  globalPrimary: 'be replicated to another region',
}

/** The standby gets these from the primary. */
const ON_STANDBY: Actions = {
  masterPassword: 'have its own master password',
  autoScaling: 'have its own auto scaling',
}

const refusal = ({ name, deployment }: ClusterRecord, action: string): string =>
  `DB cluster ${name} cannot ${action} while it is part of the blue/green deployment ${deployment}.`

export function deploymentRefusal(
  database: DatabaseSync,
  cluster: ClusterRecord,
  feature: Feature,
): string | undefined {
  if (cluster.deployment === undefined) return undefined
  const isPrimary = deploymentRecord(database, cluster.deployment)?.cluster === cluster.name
  const action = ON_BOTH[feature] ?? (isPrimary ? undefined : ON_STANDBY[feature])
  return action && refusal(cluster, action)
}

/** @param action completes "DB cluster NAME cannot" */
export function checkNoDeployment(cluster: ClusterRecord, action: string): void {
  if (cluster.deployment !== undefined) refuse('ClusterState', refusal(cluster, action))
}

export function checkNotSwitching(database: DatabaseSync, { name, deployment }: ClusterRecord): void {
  const stage = deployment === undefined ? undefined : deploymentRecord(database, deployment)?.stage
  if (stage !== undefined && isCancelable(stage))
    refuse('ClusterState', `DB cluster ${name} cannot be changed during the switchover of ${deployment}.`)
}
