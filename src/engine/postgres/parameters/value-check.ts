/**
 * Lets PostgreSQL check the values of parameters, for example whether a time zone or locale exists on this machine. `postgres -C`
 * prints one setting after it has read all of them, without starting a server, which takes 20 ms.
 */
import { namedAccount } from '../../../system/process/account.ts'
import { EngineError } from '../../interface/engine-error.ts'
import { runProgram } from '../../process/program.ts'
import type { PostgresBinaries } from '../installation/binaries.ts'
import type { Parameters } from './parameters.ts'

export interface RefusedValue {
  readonly name: string
  /** PostgreSQL's error message. */
  readonly reason: string
}

const DEADLINE_MS = 60_000

/** Parses PostgreSQL's output, which contains only the first invalid value. If there is a `DETAIL`, that is the reason. */
export function findRefusedValue(errors: string, parameters: Parameters): RefusedValue | undefined {
  const message = /\bFATAL: +(.*)/.exec(errors)?.[1]
  if (message === undefined) return undefined
  const detail = /\bDETAIL: +(.*)/.exec(errors)?.[1]
  const names = Object.keys(parameters)
  const quoted = [...message.matchAll(/"([^"]+)"/g)].map(([, text = '']) => text.toLowerCase())
  const name = names.find((each) => quoted.includes(each)) ?? names[0] ?? ''
  return { name, reason: detail ?? message }
}

/** @returns the first value that PostgreSQL does not accept; undefined if all are valid @throws EngineError */
export async function checkValues(
  { postgres, version }: PostgresBinaries,
  parameters: Parameters,
): Promise<RefusedValue | undefined> {
  const settings = Object.entries(parameters).flatMap(([name, value]) => ['-c', `${name}=${value}`])
  if (settings.length === 0) return undefined
  // PostgreSQL requires a data directory, which it does not read for this, and a configuration file, which is empty.
  const place = ['-D', '/', '-c', 'config_file=/dev/null']
  const { status, errors } = await runProgram(postgres, ['-C', 'port', ...place, ...settings], {
    account: await namedAccount(),
    environment: { PATH: process.env.PATH, TZ: 'UTC' },
    deadlineMs: DEADLINE_MS,
  })
  if (status === 0) return undefined
  const refused = findRefusedValue(errors, parameters)
  if (refused !== undefined) return refused
  const problem = errors.trim().split('\n').at(-1) ?? `status ${status}`
  throw new EngineError('OperationFailed', `PostgreSQL ${version.name} could not check its parameters: ${problem}`)
}
