/**
 * Runs `pjdfstest`, a suite for POSIX file systems, in a folder. Its license does not permit including it here:
 * docs/develop/how-it-is-tested.md#external-test-suites says how to get it.
 */
import { appendFileSync, cpSync, existsSync, globSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runProgram } from '../../support/filesystem/fuse-mounts.ts'

/** The suite has different expectations for ext4 and other file systems. Here they are always the same. */
const AS_EXT4 = '\nfs=EXT4\n'

const ASSERTION = /^(ok|not ok) (\d+)(?: (.*))?$/gm
const PLAN = /^1\.\.(\d+)/m

/** The suite uses other file names in each run. */
const RANDOM_NAME = /pjdfstest_[0-9a-f]+/g

export interface Assertions {
  readonly passed: number
  /** `rename/09.t 14: ...`; includes assertions that are missing from the output. */
  readonly failed: readonly string[]
}

/** Parses the output of a script. */
function assertionsOf(script: string, output: string): Assertions {
  const all = [...output.matchAll(ASSERTION)]
  const failed = all
    .filter(([, result]) => result !== 'ok')
    .map(([, , number, why = '']) => `${script} ${number}: ${why.replace(RANDOM_NAME, 'NAME')}`)
  const planned = PLAN.exec(output)?.[1]
  if (planned === undefined) failed.push(`${script} has no plan: ${output.slice(0, 200)}`)
  else if (all.length !== Number(planned)) failed.push(`${script} has ${all.length} results of ${planned}`)
  return { passed: all.length - all.filter(([, result]) => result !== 'ok').length, failed }
}

export class PjdfstestSuite implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'borealis-pjdfstest-'))
  readonly scripts: readonly string[]

  /** @param built the folder with the program `pjdfstest` and the scripts in `tests` */
  constructor(built: string) {
    for (const name of ['pjdfstest', 'tests']) {
      if (!existsSync(join(built, name))) throw new Error(`${built} does not contain ${name}`)
      cpSync(join(built, name), join(this.#folder, name), { recursive: true })
    }
    appendFileSync(join(this.#folder, 'tests', 'conf'), AS_EXT4)
    this.scripts = globSync('**/*.t', { cwd: join(this.#folder, 'tests') }).sort()
  }

  /** Runs all scripts in the folder, one after another. */
  async run(folder: string): Promise<Assertions> {
    let passed = 0
    const failed: string[] = []
    for (const script of this.scripts) {
      const { output } = await runProgram('sh', [join(this.#folder, 'tests', script)], { cwd: folder })
      const assertions = assertionsOf(script, output)
      passed += assertions.passed
      failed.push(...assertions.failed)
    }
    return { passed, failed }
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
