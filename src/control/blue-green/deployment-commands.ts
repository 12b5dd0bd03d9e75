/** The commands on the blue/green deployments of one account. */
import { randomInt } from 'node:crypto'
import type { AccessChanges } from '../../cluster/access/access-changes.ts'
import { pausesJobsAtStart } from '../../cluster/parameters/job-parameters.ts'
import { engineNamed } from '../../engine/engines.ts'
import { type DeploymentDescription, statusOf } from '../../jobs/blue-green/deployment-description.ts'
import { withDeletion, withSwitchover } from '../../jobs/blue-green/deployment-plan.ts'
import {
  type Deployment,
  deploymentRecord,
  type GreenSpec,
  isSwitched,
} from '../../jobs/blue-green/deployment-records.ts'
import { findSide, greenSuffix } from '../../jobs/blue-green/deployment-sides.ts'
import { isCancelable, isSwitching } from '../../jobs/blue-green/deployment-stages.ts'
import type { RegionDeployments } from '../../jobs/blue-green/region-deployments.ts'
import { ownedBy } from '../../records/accounts/owner.ts'
import { accessOf } from '../../records/clusters/cluster-access.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { versionNameOf } from '../../records/clusters/cluster-version.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { refuse } from '../../records/control-plane-error.ts'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { CLUSTERS_MAX, DEPLOYMENTS_MAX } from '../../records/quotas.ts'
import { parameterValues } from '../../records/resources/parameter-groups.ts'

export interface DeploymentCommandsOptions {
  readonly region: { readonly deployments: RegionDeployments; readonly access: AccessChanges }
  readonly store: ControlStore
  readonly database: AccountDatabase
  readonly member: string | undefined
  /** Finds an available cluster of the account, whose kind can have a deployment. @throws ControlPlaneError */
  requireSource(name: string): ClusterRecord
  isGlobalMember(cluster: ClusterRecord): boolean
  resumeCluster(name: string, why: string): unknown
}

const newId = (): string => `bgd-${Array.from({ length: 16 }, () => randomInt(36).toString(36)).join('')}`

export class DeploymentCommands {
  readonly #options: DeploymentCommandsOptions

  constructor(options: DeploymentCommandsOptions) {
    this.#options = options
  }

  get #deployments(): RegionDeployments {
    return this.#options.region.deployments
  }

  #records(): Deployment[] {
    return this.#deployments.records().filter(({ account }) => account === this.#options.member)
  }

  #record(id: string): Deployment {
    const found = this.#records().find((each) => each.id === id)
    return found ?? refuse('DeploymentNotFound', `BlueGreenDeployment ${id} not found.`)
  }

  #recordOf({ deployment }: ClusterRecord): Deployment | undefined {
    return deployment === undefined ? undefined : deploymentRecord(this.#options.store.database, deployment)
  }

  isPrimary(cluster: ClusterRecord): boolean {
    return this.#recordOf(cluster)?.cluster === cluster.name
  }

  checkNotSwitching(cluster: ClusterRecord): void {
    if (cluster.swap !== undefined)
      refuse('ClusterState', `DB cluster ${cluster.name} cannot be changed during a swap.`)
    const deployment = this.#recordOf(cluster)
    if (deployment !== undefined && isCancelable(deployment.stage))
      refuse('ClusterState', `DB cluster ${cluster.name} cannot be changed during the switchover of ${deployment.id}.`)
  }

  /** Sorted by id. */
  all(): DeploymentDescription[] {
    return this.#records().map((each) => this.#deployments.describe(each))
  }

  find(id: string): DeploymentDescription | undefined {
    const found = this.#records().find((each) => each.id === id)
    return found && this.#deployments.describe(found)
  }

  /** Checks all but the parameters, which `borealis cluster upgrade` can set. @throws ControlPlaneError */
  checkSource(name: string): ClusterRecord {
    const { store, region, requireSource, isGlobalMember } = this.#options
    const cluster = requireSource(name)
    const { deployment, pending, expiresMs, resourceId } = cluster
    const unfit = (why: string): never => refuse('ClusterState', `DB cluster ${name} ${why}.`)
    if (deployment !== undefined) unfit(`is part of the blue/green deployment ${deployment}: delete that first`)
    if (cluster.swap !== undefined) unfit('is being swapped')
    if (cluster.importId !== undefined) unfit('is being imported')
    if (accessOf(cluster).mode !== 'open') unfit('does not accept writes')
    if (cluster.writer === null || !cluster.hasData) unfit('has no available writer')
    if (expiresMs !== undefined) unfit('is a clone that expires: remove its TTL first')
    const isRenaming = store.instancesOf(name).some((each) => (each.pending.newName ?? each.renamingTo) !== undefined)
    if (isRenaming || pending.engineVersion !== undefined || pending.port !== undefined)
      unfit('has a pending change of its version, its port or the name of an instance: apply or withdraw it')
    const keepsJobsRunning = store.instancesOf(name).some((each) => pausesJobsAtStart(store, cluster, each))
    if (keepsJobsRunning && !cluster.hasPausedJobs)
      unfit(`has scheduled jobs that would run on both sides: run borealis cluster modify ${name} --pause-jobs first`)
    if (isGlobalMember(cluster))
      refuse('DeploymentSource', `DB cluster ${name} is replicated across regions: detach it first.`)
    const problem = region.access.problem(resourceId)
    if (problem !== undefined) refuse('ClusterState', problem)
    return cluster
  }

  #checkParameters({ name, engine, settings }: ClusterRecord): void {
    const values = parameterValues(this.#options.database, 'cluster', settings.parameterGroup)
    const needed = Object.entries(engineNamed(engine).parameters.replication ?? {})
    for (const [parameter, value] of needed)
      if (values.get(parameter)?.value !== value)
        refuse(
          'DeploymentSource',
          `Blue/green deployments require ${parameter} = ${value} in the DB cluster parameter group of ${name}. Set it, and reboot its instances.`,
        )
    const stale = this.#options.store.instancesOf(name).find(({ pendingReboot }) => pendingReboot.includes('cluster'))
    if (needed.length > 0 && stale !== undefined)
      refuse(
        'DeploymentSource',
        `DB instance ${stale.name} is not in sync with its DB cluster parameter group: reboot it.`,
      )
  }

  /** @throws ControlPlaneError */
  create(name: string, source: string, green: GreenSpec): DeploymentDescription {
    const { store, member, resumeCluster } = this.#options
    const others = this.#records()
    if (others.some((each) => each.name === name))
      refuse('DeploymentExists', `A blue/green deployment with the name ${name} already exists.`)
    const blue = this.checkSource(source)
    this.#checkParameters(blue)
    if (others.length >= DEPLOYMENTS_MAX) refuse('ClusterQuota', `There are ${DEPLOYMENTS_MAX} blue/green deployments.`)
    if (store.clusters().filter(({ account }) => account === member).length >= CLUSTERS_MAX)
      refuse('ClusterQuota', `There are ${CLUSTERS_MAX} DB clusters.`)
    const id = newId()
    const deployment: Deployment = {
      id,
      name,
      ...ownedBy(member),
      createdMs: Date.now(),
      cluster: source,
      suffix: greenSuffix(id),
      green,
      changesVersion: green.version.name !== versionNameOf(blue),
      stage: 'checking',
      replication: { number: 1 },
      switchovers: 0,
      rebuilds: 0,
      notes: [],
    }
    return store.transaction(() => {
      store.putCluster({ ...blue, deployment: id })
      resumeCluster(source, 'it gets a blue/green deployment')
      return this.#deployments.change(deployment, deployment)
    })
  }

  #refuseState(deployment: Deployment, action: string): never {
    const { id, status, details } = this.#deployments.describe(deployment)
    return refuse('DeploymentState', `Blue/green deployment ${id} cannot ${action}: it is ${status}, ${details}.`)
  }

  /** @param to explicit, so that a retried request cannot undo the first one @throws ControlPlaneError */
  switchOver(id: string, to: 'blue' | 'green', timeoutMs: number): DeploymentDescription {
    const deployment = this.#record(id)
    if (deployment.stage !== 'following' || isSwitched(deployment) === (to === 'green'))
      this.#refuseState(deployment, to === 'green' ? 'switch over' : 'switch back')
    return this.#deployments.change(deployment, withSwitchover(deployment, Date.now() + timeoutMs))
  }

  /** @throws ControlPlaneError */
  delete(id: string, deletesGreen: boolean): DeploymentDescription {
    const deployment = this.#record(id)
    if (isSwitching(deployment.stage) || (statusOf(deployment) === 'DELETING' && !deletesGreen))
      this.#refuseState(deployment, 'be deleted')
    if (deletesGreen && isSwitched(deployment))
      refuse('DeploymentState', `The green cluster of ${id} is in production, and cannot be deleted with it.`)
    const standby = findSide(this.#options.store, deployment, 'standby')
    if (deletesGreen && standby?.settings.deletionProtection)
      refuse('DeploymentState', `DB cluster ${standby.name} is protected from deletion.`)
    return this.#deployments.change(deployment, withDeletion(deployment, deletesGreen, Date.now()))
  }
}
