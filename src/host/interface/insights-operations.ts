/** The requests for Performance Insights and Enhanced Monitoring (`src/insights`). */
import type { Execution, WantedStatement } from '../../engine/interface/database-advisor.ts'
import type { PlanAnswer, PlanRequest } from '../../engine/interface/session-sampling.ts'
import type { Assignment, FigurePosition, InstanceFigures } from '../../insights/assignment.ts'
import type { BlockHeader } from '../../insights/history/block-store.ts'
import type { AnswerOf, HistoryRequest, QueryName } from '../../insights/queries/query-types.ts'

export interface InsightsOperations {
  /**
   * Replaces the work of the host, and deletes all other histories. It is only kept in memory, as it contains keys.
   * @param version identifies the assignments
   */
  assignInsights: { takes: { readonly version: string; readonly assignments: readonly Assignment[] }; answers: null }
  /** Answers with the figures of its instances, and the version of its assignments; null: it has received none since its start. */
  readInsightsFigures: {
    takes: { readonly positions: Readonly<Record<string, FigurePosition>> }
    answers: { readonly version: string | null; readonly figures: readonly InstanceFigures[] }
  }
  queryLoadHistory: { takes: HistoryRequest; answers: AnswerOf<QueryName> }
  /**
   * Keeps a recent execution of each statement in memory, and answers with the ids of those that have one. It can take
   * `CAPTURE_MS_MAX`. @param id the instance's resource id
   */
  holdExecutions: {
    takes: { readonly id: string; readonly statements: readonly (WantedStatement & { readonly id: string })[] }
    answers: readonly string[]
  }
  /** Answers the host of a clone with an execution, which contains data. The control plane must not ask for it. */
  readHeldExecution: { takes: { readonly id: string; readonly statement: string }; answers: Execution | null }
  /** @param name of an instance on this host */
  explainStatement: {
    takes: { readonly name: string; readonly engine: string; readonly port: number; readonly statement: PlanRequest }
    answers: PlanAnswer
  }
  /** Answers another host with the next blocks that have changed, in base64. @see BlockStore.changesAfter */
  readLoadBlocks: {
    takes: { readonly id: string; readonly after: number }
    answers: { readonly blocks: readonly (BlockHeader & { readonly data: string })[]; readonly sequence: number }
  }
}
