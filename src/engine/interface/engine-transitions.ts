/**
 * The states of a database engine and their transitions:
 *
 *     stopped -> preparing -> starting -> running -> stopping -> stopped
 *                                 |          |
 *                                 +-> failed <+       it crashed; it may be started again
 *
 * Preparing is the time before there is a process. An error in it leads back to `stopped`.
 */
import type { EngineState } from './database-engine.ts'

type StateName = EngineState['name']

const NEXT: Readonly<Record<StateName, readonly StateName[]>> = {
  stopped: ['preparing'],
  preparing: ['starting', 'stopped'],
  starting: ['running', 'stopping', 'failed'],
  running: ['stopping', 'failed'],
  // To itself, when a harder way to stop is used.
  stopping: ['stopping', 'stopped'],
  failed: ['preparing', 'stopped'],
}

export const mayBecome = (from: StateName, to: StateName): boolean => NEXT[from].includes(to)
