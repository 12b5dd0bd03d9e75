/**
 * Gives the storage nodes the data keys of all clusters, and notices when the KMS refuses one (`decisions/key-problem.ts`). Data
 * keys in plain text are only in memory.
 */

import { setTimeout as pause } from 'node:timers/promises'
import type { ClusterRecord, KeyProblem } from '../../records/clusters/cluster-records.ts'
import { KeyError } from '../../records/sealing/key-error.ts'
import type { KeyOwner, StorageKeys } from '../../services/keys/storage-keys.ts'
import { nextSlice } from '../../system/time/time-slices.ts'
import { messageOf } from '../../system/user-error.ts'
import { keyProblemAfter } from '../decisions/key-problem.ts'
import type { InstanceObserver } from './instance-observer.ts'
import { type DecisionContext, recordDecision } from './record-decision.ts'

/** The time for the last checkpoint of a cluster that has to stop. */
const STOPPING_MS_MAX = 60_000

type EncryptedCluster = ClusterRecord & KeyOwner

const isEncrypted = (cluster: ClusterRecord): cluster is EncryptedCluster => cluster.storageKey !== undefined

const problemOf = (error: unknown): KeyProblem => ({
  code: error instanceof KeyError ? error.code : 'KeyUnavailableException',
  reason: messageOf(error),
  sinceMs: Date.now(),
})

export interface KeySupplyDependencies extends DecisionContext {
  readonly storageKeys: StorageKeys
  readonly observer: Pick<InstanceObserver, 'observe'>
  /** @param keys by id, in base64. They replace the earlier ones (`HostOperations.setVolumeKeys`) */
  giveKeys(keys: Readonly<Record<string, string>>): Promise<void>
}

export class KeySupply {
  readonly #dependencies: KeySupplyDependencies
  /** Keys in base64, by id. */
  readonly #keys = new Map<string, string>()
  /** Even an empty list is given at first, as storage nodes may have keys from an earlier manager. */
  #givenIds = 'none'
  #given: Promise<void> = Promise.resolve()

  constructor(dependencies: KeySupplyDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Asks the KMS about the keys of all clusters. To be called before storage starts, and regularly.
   * @param answerMsMax clusters whose KMS does not answer in this time cannot be used before it does
   */
  async check(answerMsMax?: number): Promise<void> {
    const clusters = this.#dependencies.store.clusters().filter(isEncrypted)
    await Promise.all(
      clusters.map(async ({ resourceId }) => {
        await nextSlice()
        const cluster = this.#dependencies.store.clusterById(resourceId)
        if (cluster !== undefined && isEncrypted(cluster)) await this.#checkCluster(cluster, answerMsMax)
      }),
    )
    this.#forgetUnusable()
    await this.#give()
  }

  /** Call this before the volume of a cluster is created. @throws KeyError */
  async provide(cluster: ClusterRecord): Promise<void> {
    if (!isEncrypted(cluster)) return
    if (!this.#keys.has(cluster.storageKey.id)) await this.#checkCluster(cluster)
    const problem = this.#find(cluster)?.keyProblem
    if (problem !== undefined) throw new KeyError(problem.code, problem.reason)
    await this.#give()
  }

  // -------------------------------------------------------------- asking

  async #checkCluster(cluster: EncryptedCluster, answerMsMax?: number): Promise<void> {
    const { keyProblem: before, storageKey } = cluster
    const isInUse = before === undefined && this.#keys.has(storageKey.id)
    const answer = this.#ask(cluster, isInUse)
    const refused = await (answerMsMax === undefined ? answer : this.#withinTime(answer, answerMsMax))
    this.#record(cluster, keyProblemAfter(before, refused, isInUse))
  }

  /** @returns undefined when the data key is in memory and may be used */
  async #ask(cluster: EncryptedCluster, isInUse: boolean): Promise<KeyProblem | undefined> {
    const { storageKeys } = this.#dependencies
    try {
      if (isInUse) await storageKeys.check(cluster)
      else {
        const plaintext = await storageKeys.decrypt(cluster)
        this.#keys.set(cluster.storageKey.id, plaintext.toString('base64'))
        plaintext.fill(0)
      }
      return undefined
    } catch (error) {
      return problemOf(error)
    }
  }

  async #withinTime(answer: Promise<KeyProblem | undefined>, ms: number): Promise<KeyProblem | undefined> {
    const late = problemOf(new KeyError('KeyUnavailableException', `The KMS has not responded within ${ms / 1000} s.`))
    const first = await Promise.race([answer, pause(ms, late, { ref: false })])
    // The region may have ended until then.
    if (first === late) answer.then(() => this.check()).catch(() => {})
    return first
  }

  /** The cluster may have changed while the KMS was asked. */
  #find({ resourceId }: ClusterRecord): ClusterRecord | undefined {
    return this.#dependencies.store.clusterById(resourceId)
  }

  #record(checked: ClusterRecord, problem: KeyProblem | undefined): void {
    const cluster = this.#find(checked)
    if (cluster === undefined || cluster.stage === 'deleting' || cluster.keyProblem?.code === problem?.code) return
    const state = { cluster, instances: this.#dependencies.store.instancesOf(cluster.name) }
    recordDecision(this.#dependencies, state, problem ? { kind: 'key-refused', problem } : { kind: 'key-usable' })
  }

  // -------------------------------------------------------------- giving

  /** Clones have the data key of their source, so another cluster may still use it. */
  #forgetUnusable(): void {
    const { store, observer } = this.#dependencies
    const { seen } = observer.observe()
    const isStopping = ({ name, keyProblem }: ClusterRecord): boolean =>
      Date.now() - (keyProblem?.sinceMs ?? 0) < STOPPING_MS_MAX &&
      store.instancesOf(name).some((instance) => seen.get(instance.name)?.phase === 'running')
    const used = store.clusters().filter((each) => each.keyProblem === undefined || isStopping(each))
    const ids = new Set(used.map(({ storageKey }) => storageKey?.id))
    for (const id of this.#keys.keys()) if (!ids.has(id)) this.#keys.delete(id)
  }

  /** Resolves when all storage nodes that run have the present keys. */
  #give(): Promise<void> {
    const ids = [...this.#keys.keys()].sort().join()
    if (ids !== this.#givenIds) {
      this.#givenIds = ids
      this.#given = this.#dependencies.giveKeys(Object.fromEntries(this.#keys)).catch((error: unknown) => {
        this.#givenIds = 'none'
        throw error
      })
    }
    return this.#given
  }
}
