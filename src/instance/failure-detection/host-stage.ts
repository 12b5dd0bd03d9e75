/**
 * The file with a host's stage of failure detection. The agent writes it, and all processes of the host read it whenever they
 * need a timeout. They must not cache it: a change relies on their using a new stage as soon as the agent has confirmed it.
 */
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { writeDurably } from '../../system/files/secret-file.ts'
import { STAGES, type Stage, TIMEOUTS, type Timeouts } from './timeouts.ts'

const fileOf = (home: string): string => join(home, 'region', 'failure-detection')

/** Returns `changing` for a file that cannot be read, as that stage is safe with both presets. @param home its root */
export function readHostStage(home: string): Stage {
  const file = fileOf(home)
  try {
    if (statSync(file, { throwIfNoEntry: false }) === undefined) return 'dedicated'
    const text = readFileSync(file, 'utf8').trim()
    return STAGES.find((each) => each === text) ?? 'changing'
  } catch {
    return 'changing'
  }
}

/** Writes nothing if the host has this stage, so that a full disk does not matter then. */
export function writeHostStage(home: string, stage: Stage): void {
  if (readHostStage(home) !== stage) writeDurably(fileOf(home), `${stage}\n`, 0o600)
}

export const hostTimeouts = (home: string): Timeouts => TIMEOUTS[readHostStage(home)]
