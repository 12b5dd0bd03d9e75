/**
 * Measures how long a reader does not show acknowledged commits. One session on the writer increments a number, and one on the
 * reader polls it. Both are in one process, with the same clock.
 */

import { pause } from '../../test/support/harness/waiting.ts'
import type { EndpointClient } from '../../test/support/load/endpoint-client.ts'

export const BEAT_SCHEMA = 'CREATE TABLE beat (id int PRIMARY KEY, number int); INSERT INTO beat VALUES (1, 0)'

/** The pause between writes. */
const BEAT_MS = 1
const LAST_MS_MAX = 60_000

/**
 * @param writer a session on the writer, the only one that changes the table
 * @param reader a session on a reader
 * @param pauseMs of both sessions between their statements, if they should use little processor time
 * @returns the lag of each write in ms; 0 if the reader showed it before it was acknowledged
 */
export async function readerLag(
  writer: EndpointClient,
  reader: EndpointClient,
  seconds: number,
  pauseMs?: number,
): Promise<number[]> {
  const { rows } = await writer.query('SELECT number FROM beat')
  const first = Number(rows[0]?.number) + 1
  const acknowledgedMs: number[] = []
  const seenMs: number[] = []
  let isBeating = true
  const beat = async (): Promise<void> => {
    for (const end = performance.now() + seconds * 1000; performance.now() < end; await pause(pauseMs ?? BEAT_MS)) {
      await writer.query('UPDATE beat SET number = $1', [first + acknowledgedMs.length])
      acknowledgedMs.push(performance.now())
    }
    isBeating = false
  }
  const look = async (): Promise<void> => {
    let lateMs = Number.POSITIVE_INFINITY
    while (isBeating || seenMs.length < acknowledgedMs.length) {
      const answer = await reader.query('SELECT number FROM beat')
      const nowMs = performance.now()
      while (first + seenMs.length <= Number(answer.rows[0]?.number)) seenMs.push(nowMs)
      if (!isBeating) lateMs = Math.min(lateMs, nowMs + LAST_MS_MAX)
      if (nowMs > lateMs) throw new Error(`the reader does not show the last write for ${LAST_MS_MAX} ms`)
      if (pauseMs !== undefined) await pause(pauseMs)
    }
  }
  await Promise.all([beat(), look()])
  return acknowledgedMs.map((ms, i) => Math.max(0, (seenMs[i] ?? Number.NaN) - ms))
}
