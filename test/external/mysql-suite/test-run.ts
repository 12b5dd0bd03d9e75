/** Runs tests of MySQL's own suite in a folder, on servers that the suite starts there. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { endWithUs } from '../../support/harness/child-processes.ts'
import { SUITE_FOLDER } from './programs.ts'

/** Where a suite has its tests. */
const SUITES = { main: 't', innodb: 'suite/innodb/t' } as const
export type SuiteName = keyof typeof SUITES
export const SUITE_NAMES = Object.keys(SUITES) as readonly SuiteName[]

/**
 * Tests that need a debug build, hours, databases of earlier releases, or the performance schema, without which servers need half
 * of the memory.
 */
const NOT_RUN =
  /include\/(?:have_debug|big_test|have_ndb|windows)|performance_schema|\bsys\.|\.zip|std_data\/(?:bug36444172|instant_ddl|upgrade)/i
const TEST_MINUTES_MAX = 10
/** Without a limit. */
const FAILURES_MAX = 0
/** Tests wait more than they compute. */
const SERVERS = 2

/** `[ 25%] innodb.innodb 'mix'      [ pass ]  32462` */
const RESULT = /^\[\s*\d+%\]\s+(\S+)(?:\s+'([^']*)')?\s+(?:w\d+\s+)?\[ (\S+) \]/gm

/** By the name of the test: `pass`, `fail`, `skipped`. */
export type Results = ReadonlyMap<string, string>

/** Files beside a test for which its server is started again, and what tests source to do that themselves. */
const OPTION_FILES = ['-master.opt', '-replica.opt', '.cnf', '-master.sh']
const RESTARTS =
  /include\/(?:restart_|kill_|start_mysqld|shutdown_mysqld|wait_until_disconnected|have_log_bin|master-replica)/

/** @param hasRestarts whether tests that restart their server are included: they take several times as long as others */
export function testsOf(programs: string, suites: readonly SuiteName[], hasRestarts: boolean): readonly string[] {
  return suites.flatMap((suite) => {
    const folder = join(programs, SUITE_FOLDER, SUITES[suite])
    const names = readdirSync(folder)
    return names.flatMap((file) => {
      if (!file.endsWith('.test')) return []
      const name = file.slice(0, -'.test'.length)
      const text = readFileSync(join(folder, file), 'utf8')
      const restarts = OPTION_FILES.some((end) => names.includes(`${name}${end}`)) || RESTARTS.test(text)
      return NOT_RUN.test(text) || (restarts && !hasRestarts) ? [] : [`${suite}.${name}`]
    })
  })
}

export const parseResults = (output: string): Results =>
  new Map(
    [...output.matchAll(RESULT)]
      .filter(([, name]) => name !== 'shutdown_report')
      .map(([, name, combination, result]) => [combination === undefined ? name! : `${name} ${combination}`, result!]),
  )

export interface SuiteRun {
  readonly programs: string
  /** Everything that the servers write. */
  readonly folder: string
  /** On the local disk: short, as it contains sockets. */
  readonly temporary: string
  readonly tests: readonly string[]
  /** Tests that have not begun by then are left out. */
  readonly minutes: number
}

export interface SuiteResults {
  readonly results: Results
  /** With the reasons for failures. */
  readonly output: string
}

export async function runTests({ programs, folder, temporary, tests, minutes }: SuiteRun): Promise<SuiteResults> {
  const suite = join(programs, SUITE_FOLDER)
  if (!existsSync(temporary)) mkdirSync(temporary, { recursive: true })
  const list = join(temporary, 'tests')
  writeFileSync(list, tests.join('\n'))
  const args = [
    `--vardir=${folder}`,
    `--tmpdir=${join(temporary, 'tmp')}`,
    `--client-bindir=${join(suite, 'bin')}`,
    `--do-test-list=${list}`,
    `--suite=${SUITE_NAMES.join(',')}`,
    `--suite-timeout=${minutes}`,
    `--testcase-timeout=${TEST_MINUTES_MAX}`,
    `--max-test-fail=${FAILURES_MAX}`,
    '--retry=0',
    '--force',
    // They check that tests clean up after themselves, which takes longer than most tests.
    '--nowarnings',
    '--nocheck-testcases',
    '--mysqld=--performance-schema=OFF',
    `--parallel=${SERVERS}`,
    '--skip-ndb',
  ]
  const child = endWithUs(spawn('./mysql-test-run.pl', args, { cwd: suite, stdio: ['ignore', 'pipe', 'pipe'] }))
  let output = ''
  for (const stream of [child.stdout!, child.stderr!])
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
  await once(child, 'close')
  const results = parseResults(output)
  if (results.size === 0) throw new Error(`mysql-test-run has no results: ${output}`)
  return { results, output }
}
