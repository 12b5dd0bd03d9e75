// e2e: release, alone
/**
 * Runs tests of MySQL's own suite on a volume and on a local disk, and compares the results:
 *
 *   node test/external/mysql-suite.test.ts [--tests main.insert,innodb.innodb | --tests FILE] [--minutes 30]
 *   node test/external/mysql-suite.test.ts --count 200 [--suite main,innodb] [--seed S] [--no-restarts]
 *
 * By default, it runs the tests in `mysql-suite/compared-tests.txt`. `--count` chooses tests at random (with `--no-restarts` only
 * those that leave their server running, which are faster). It stops after `--minutes`. It passes if the results on both sides are
 * the same (docs/develop/how-it-is-tested.md#external-test-suites).
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { Random } from '../../sim/random.ts'
import { countMounts, unmountHere } from '../../src/fuse/real-mount.ts'
import { LoopDisk } from '../support/faults/loop-disk.ts'
import { endWithUs, whenWeEnd } from '../support/harness/child-processes.ts'
import { ProcessFleet } from '../support/storage/process-fleet.ts'
import { installSuite } from './mysql-suite/programs.ts'
import { runTests, SUITE_NAMES, type SuiteName, type SuiteResults, testsOf } from './mysql-suite/test-run.ts'

const MIB = 2 ** 20
/** Without write barriers, as the tests do not cut the power, and sync for each statement. */
const LOCAL_DISK = { make: ['mkfs.ext4', '-q'], mib: 8192, mountOptions: ['nobarrier'] } as const
const NODES = { logFileBytes: 64 * MIB, logRetainBytes: 256 * MIB }

const { values } = parseArgs({
  options: {
    count: { type: 'string' },
    minutes: { type: 'string', default: '30' },
    suite: { type: 'string', default: SUITE_NAMES.join(',') },
    seed: { type: 'string', default: `${Date.now() % 0x7fff_ffff}` },
    tests: { type: 'string', default: join(import.meta.dirname, 'mysql-suite/compared-tests.txt') },
    'no-restarts': { type: 'boolean', default: false },
    programs: { type: 'string', default: join(tmpdir(), 'borealis-mysql-testsuite') },
  },
})

async function openVolume(fleet: ProcessFleet, folder: string): Promise<() => Promise<unknown>> {
  const server = endWithUs(
    fork(join(import.meta.dirname, 'mysql-suite/volume-server.ts'), [fleet.registryPath, folder]),
  )
  const ended = once(server, 'exit')
  await Promise.race([
    once(server, 'message'),
    ended.then(([status]) => Promise.reject(new Error(`volume-server.ts ended with status ${status}`))),
  ])
  return () => {
    server.kill('SIGTERM')
    return ended
  }
}

/** The part of the output that explains a failure. */
const explanation = (output: string, test: string): string =>
  output.slice(Math.max(0, output.indexOf(test))).slice(0, 4000)

const counts = { pass: 0, fail: 0, skipped: 0 }
const names: string[] = []
const different: string[] = []

function compare(disk: SuiteResults, volume: SuiteResults): void {
  for (const [name, onDisk] of disk.results) {
    const onVolume = volume.results.get(name)
    // The time was over.
    if (onVolume === undefined) continue
    names.push(name)
    if (onDisk !== onVolume) {
      different.push(name)
      const { output } = onVolume === 'pass' ? disk : volume
      console.log(`${name}: ${onDisk} on the disk, ${onVolume} on the volume\n${explanation(output, name)}`)
    } else counts[onDisk === 'pass' || onDisk === 'fail' ? onDisk : 'skipped']++
    if (onDisk === 'fail' && onVolume === 'fail') console.log(`${name}: fails on both`)
  }
}

const suites = values.suite.split(',').map((name) => {
  if (!SUITE_NAMES.includes(name as SuiteName)) throw new Error(`--suite must be some of ${SUITE_NAMES.join(', ')}`)
  return name as SuiteName
})

it("MySQL's test suite has the same results on a volume as on a disk", async () => {
  console.log(`seed ${values.seed}`)
  await installSuite(values.programs)
  const tests =
    values.count === undefined
      ? (existsSync(values.tests) ? readFileSync(values.tests, 'utf8').trim() : values.tests).split(/[,\n]/)
      : new Random(Number(values.seed))
          .shuffled(testsOf(values.programs, suites, !values['no-restarts']))
          .slice(0, Number(values.count))

  const folder = mkdtempSync(join(tmpdir(), 'bms-'))
  const mounted = join(folder, 'mounted')
  mkdirSync(mounted)
  const forget = whenWeEnd(() => {
    if (countMounts(mounted) > 0) unmountHere(mounted)
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  })
  const disk = new LoopDisk(LOCAL_DISK)
  const fleet = await ProcessFleet.start('zones', NODES)
  try {
    const close = await openVolume(fleet, mounted)
    const sides = { disk: join(disk.folder, 'data'), volume: join(mounted, 'data') }
    const [onDisk, onVolume] = await Promise.all(
      Object.entries(sides).map(([name, path]) =>
        runTests({
          programs: values.programs,
          folder: path,
          temporary: join(folder, name[0]!),
          tests,
          minutes: Number(values.minutes),
        }),
      ),
    )
    compare(onDisk!, onVolume!)
    await close()
  } finally {
    await fleet.stop()
    disk.remove()
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
    forget()
  }
  console.log(`tests: ${names.sort().join(' ')}`)
  console.log(`on both sides ${counts.pass} pass, ${counts.fail} fail, ${counts.skipped} are skipped`)
  assert.deepEqual(different, [])
  assert.ok(counts.pass > 0)
})
