/** Serverless instances: time from load to capacity, throughput while scaling, and the time to resume */
import { parseArgs } from 'node:util'
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { ENGINES } from '../test/support/region/serverless-cluster.ts'
import { someOf, whole } from './options.ts'
import { resumeTimes } from './serverless/resume-times.ts'
import { scalingTables } from './serverless/scaling-runs.ts'
import type { Bench } from './table.ts'

const PARTS = ['scaling', 'resume'] as const

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  const text = { type: 'string' } as const
  const { values } = parseArgs({
    args: [...args],
    options: { only: text, engines: text, rounds: text, seconds: text, resumes: text },
  })
  const parts = someOf('only', values.only, PARTS)
  const engines = someOf('engines', values.engines, ENGINES)
  const scaling = { rounds: whole('rounds', values.rounds, 3), seconds: whole('seconds', values.seconds, 10) }
  const resumes = whole('resumes', values.resumes, 50)
  return [
    ...(parts.includes('scaling') ? await scalingTables({ engines, ...scaling, log }) : []),
    ...(parts.includes('resume') ? [await resumeTimes({ engines, rounds: resumes, log })] : []),
  ]
}
