/** The imports of a region (docs/use/import.md). */
import type { Inspection } from '../../engine/interface/migration.ts'
import { IMPORTS_MAX } from '../../records/quotas.ts'
import { randomId } from '../../system/crypto/random-id.ts'
import { UserError } from '../../system/user-error.ts'
import { announceStage } from '../migration/failpoints.ts'
import type { ImportContext, UnplacedImport } from './import-context.ts'
import { ImportJob } from './import-job.ts'
import { type ImportRecord, importRecords, putImportRecord, removeImportRecord, sealOrigin } from './import-records.ts'
import type { ImportStatus, ImportSummary } from './import-status.ts'

export type NewImport = Pick<
  ImportRecord,
  'name' | 'origin' | 'machine' | 'engine' | 'engineVersion' | 'target' | 'jobs'
>

const ID_CHARS = 10
/** The number of ended imports that are kept. */
const ENDED_MAX = 100

const isRunning = ({ record }: ImportJob): boolean => record.stage.is !== 'ended'
const needsAttention = (job: ImportJob): boolean => isRunning(job) || job.record.holdsSource || job.restrictsCluster

export class RegionImports {
  readonly #context: ImportContext
  /** Oldest first. */
  #jobs: readonly ImportJob[] = []
  #isStarted = false

  constructor(context: ImportContext) {
    this.#context = context
  }

  /** Continues the imports that an earlier region has begun. */
  start(): void {
    this.#isStarted = true
    this.#jobs = importRecords(this.#context.store.database).map((record) => new ImportJob(this.#context, record))
    for (const job of this.#jobs) job.wake()
  }

  async stop(): Promise<void> {
    this.#isStarted = false
    await Promise.all(this.#jobs.map((job) => job.stop()))
  }

  /** Lists all imports, or those that run or have left something to do. */
  async list(which: 'all' | 'current'): Promise<ImportSummary[]> {
    const jobs = which === 'all' ? this.#jobs : this.#jobs.filter(needsAttention)
    return (await Promise.all(jobs.map((job) => job.status()))).map(({ notes: _, ...summary }) => summary)
  }

  /** Returns the import that has created a cluster. */
  async statusOf(clusterId: string): Promise<ImportStatus | undefined> {
    return this.#jobs.find(({ record }) => record.clusterId === clusterId)?.status()
  }

  /** @param name a cluster, for its latest import, or the id of an import @throws UserError */
  find(name: string): ImportJob {
    this.#requireStarted()
    const clusterId = this.#context.store.cluster(name)?.resourceId
    const job =
      this.#jobs.find(({ record }) => record.clusterId === clusterId) ??
      this.#jobs.findLast((each) => each.name === name || each.record.id === name)
    if (job === undefined) throw new UserError(`there is no import of ${name}: see borealis import list`)
    return job
  }

  #requireStarted(): void {
    if (!this.#isStarted) throw new UserError('the region is starting or stopping: try again in a moment')
  }

  /** @throws UserError unless an import into this cluster can begin */
  checkNew(name: string): void {
    this.#requireStarted()
    const running = this.#jobs.filter(isRunning)
    if (running.some((each) => each.name === name))
      throw new UserError(`${name} is being imported already: see borealis import status ${name}`)
    if (this.#context.store.cluster(name) !== undefined)
      throw new UserError(`cluster ${name} exists already: choose another name`)
    if (running.length >= IMPORTS_MAX) throw new UserError(`${IMPORTS_MAX} imports are running: finish or cancel one`)
  }

  /** Records the import, its parameter group and its cluster in one transaction. @param inspection without problems */
  async begin(spec: NewImport, { description, parameters, findings }: Inspection): Promise<ImportJob> {
    const { store, clusters } = this.#context
    const id = randomId(ID_CHARS)
    const unplaced: UnplacedImport = {
      ...spec,
      id,
      createdMs: Date.now(),
      sinceMs: Date.now(),
      stage: { is: 'starting' },
      attempt: 1,
      origin: sealOrigin(store.database, spec.origin),
      description,
      parameterGroup: `${spec.name}-import-${id}`,
      holdsSource: false,
      notes: findings,
    }
    const create = await clusters.prepare(unplaced)
    // Another command may have been faster.
    this.checkNew(spec.name)
    const expired = this.#jobs.filter((each) => !needsAttention(each)).slice(0, -ENDED_MAX)
    const job = store.transaction(() => {
      clusters.createParameterGroup(unplaced, parameters)
      const record = { ...unplaced, clusterId: create() }
      announceStage(store, 'import', record.stage.is)
      putImportRecord(store.database, record)
      clusters.recordEvent(record, 'importStarted')
      for (const each of expired) removeImportRecord(store.database, each.record.id)
      return new ImportJob(this.#context, record)
    })
    this.#jobs = [...this.#jobs.filter((each) => !expired.includes(each)), job]
    job.wake()
    return job
  }
}
