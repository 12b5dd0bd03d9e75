/** The parts of a scenario (README.md). `T` is its topology, and `R` what its faults tell its workloads. */
import type { TestContext } from 'node:test'
import type { Random } from '../../sim/random.ts'

export interface Topology extends AsyncDisposable {
  start(): Promise<unknown>
  /** Reaches its full size while the workloads run. */
  grow?(): Promise<unknown>
  /** Resolves when everything runs again after a fault. */
  recovered(): Promise<unknown>
  logs(): string
}

export type Injected<R> = R & { heal(): unknown }

export interface Fault<T, R> {
  readonly name: string
  inject(topology: T, random: Random): Promise<Injected<R>>
}

export interface RunningWorkload<R> {
  /** Called when the topology has started, and again when it has grown. */
  start?(): Promise<unknown>
  grown?(): Promise<unknown>
  /** Subtests that need no fault. They run one after the other, before the first fault. */
  readonly checks?: Readonly<Record<string, () => Promise<unknown>>>
  /**
   * Checks a guarantee across one fault. `inject` resolves when all workloads have called it, and the fault has begun. Its `heal`
   * resolves when all have called that too, and the topology has recovered. `fault` is its name.
   */
  across(inject: () => Promise<Injected<R>>, test: TestContext, fault: string): Promise<unknown>
  /** Runs the last checks, which may damage the topology. */
  finish?(): Promise<unknown>
  /** Returns what clients have done, which is saved as JSON after a failure. */
  history?(): unknown
}

/** Is called before the topology starts, and can change its environment. `resources` are disposed before the topology. */
export type Workload<T, R> = (
  topology: T,
  resources: AsyncDisposableStack,
) => RunningWorkload<R> | Promise<RunningWorkload<R>>

export interface Scenario<T extends Topology, R> {
  readonly skip?: string | false | undefined
  topology(): Promise<T>
  readonly workloads: Readonly<Record<string, Workload<T, R>>>
  readonly faults: readonly Fault<T, R>[]
}
