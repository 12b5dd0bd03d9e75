/**
 * When readers are told to follow a writer: once it accepts connections, one reader after the other. Each connection costs
 * both hosts a process and a TLS handshake; 15 at once would slow down the recovery, and then the first clients of the new
 * writer. Pure.
 */
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'

/** 15 readers follow within 1.5 s. */
export const FOLLOW_EVERY_MS = 100

/**
 * Engines retry a lost connection rarely: PostgreSQL every 5 s (`wal_retrieve_retry_interval`), as each attempt costs 25 ms of
 * processor time. So a reader whose writer was restarted in place is told to reconnect. It is told again during this time, as
 * its reports arrive late.
 */
const RECONNECT_MS = 600

/** How long ago it was the reader's turn; negative: its turn will come; undefined: the writer is not available yet. */
function turnMsAgo(
  writer: ObservedInstance | undefined,
  run: number,
  index: number,
  nowMs: number,
): number | undefined {
  if (writer?.run !== run || writer.availableSinceMs === null) return undefined
  return nowMs - writer.availableSinceMs - index * FOLLOW_EVERY_MS
}

/**
 * Whether a reader that follows another instance should be told to follow the writer now.
 * @param writer undefined: it has not been started yet
 * @param run the writer's desired run
 * @param index of the reader among the readers of its cluster, from 0
 */
export const isTurnToFollow = (...turn: Parameters<typeof turnMsAgo>): boolean => (turnMsAgo(...turn) ?? -1) >= 0

/** Whether a reader that has lost the connection to its writer should reconnect now instead of waiting for its next attempt. */
export function shouldReconnect(reader: ObservedInstance, ...turn: Parameters<typeof turnMsAgo>): boolean {
  const [, , , nowMs] = turn
  const agoMs = turnMsAgo(...turn)
  if (agoMs === undefined || agoMs < 0 || reader.report?.streaming !== false) return false
  // Its first attempt may have failed before the reader was available itself.
  const availableMs = nowMs - (reader.availableSinceMs ?? nowMs)
  return Math.min(agoMs, availableMs) < RECONNECT_MS
}
