/** The requests by which managers copy each other's CloudWatch logs and metrics. Agents of earlier versions lack them. */
import type { FeedHead, FeedProgress } from '../../system/files/change-feed.ts'

/** Metrics are copied first: they are small, and alarms need them. */
export const HISTORY_KINDS = ['metrics', 'log-groups'] as const

/** Names one database. */
export interface HistoryName {
  readonly kind: (typeof HISTORY_KINDS)[number]
  /** A member account; undefined: the region's first account. */
  readonly member?: string | undefined
}

export interface HistoryOperations {
  /** Answers with the host's databases, and with those of the given member accounts that it knows to be deleted. */
  listHistories: {
    takes: { readonly members: readonly string[] }
    answers: { readonly histories: readonly (HistoryName & FeedHead)[]; readonly deleted: readonly string[] }
  }
  /** Answers with a `FeedPage`: JSON, compressed with zstd, in base64. */
  readHistory: { takes: HistoryName & FeedProgress; answers: string }
}
