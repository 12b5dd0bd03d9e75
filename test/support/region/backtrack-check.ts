/** Rewinds a cluster with a reader, with either engine, while its region is killed, and brings it forward again. */
import assert from 'node:assert/strict'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { pause, until } from '../harness/waiting.ts'
import type { RegionHome } from './region-home.ts'

/** The volume records the time once a second. */
const TIME_STEP_MS = 1100

/** @param run runs statements, on the writer by default, and returns the result as text */
export async function checkBacktrack(
  home: RegionHome,
  run: (statements: string, instance?: InstanceStatus) => Promise<string>,
): Promise<void> {
  const exists = (table: string, instance?: InstanceStatus): Promise<boolean> =>
    run(`SELECT count(*) FROM rewound.${table}`, instance).then(
      (count) => count.trim() === '2',
      () => false,
    )
  const shown = async () => {
    const { instances, endpoints } = await home.status()
    return {
      instances: instances.map(({ name, role, host, port }) => ({ name, role, host, port })),
      endpoints: endpoints.map(({ name, type, dnsName, port }) => ({ name, type, dnsName, port })),
    }
  }
  await run(
    'CREATE SCHEMA rewound; CREATE TABLE rewound.dropped (id int PRIMARY KEY); INSERT INTO rewound.dropped VALUES (1), (2)',
  )
  const before = await shown()
  await pause(TIME_STEP_MS)
  const good = new Date()
  await pause(TIME_STEP_MS)
  await run(
    'DROP TABLE rewound.dropped; CREATE TABLE rewound.later (id int PRIMARY KEY); INSERT INTO rewound.later VALUES (1), (2)',
  )
  await pause(TIME_STEP_MS)
  const bad = new Date()

  // The region is killed as soon as it has recorded the request. The next one carries it out.
  const { pid } = await home.status()
  const command = home.borealis('backtrack', 'demo', good.toISOString())
  await until('the cluster is being backtracked', async () => {
    const { clusters } = await home.status()
    return clusters.some(({ name, status }) => name === 'demo' && status === 'backtracking')
  })
  process.kill(pid, 'SIGKILL')
  assert.equal((await command).status, 1)
  await home.up()
  await until('the cluster has its earlier data', () => exists('dropped'), 60_000)
  assert.equal(await exists('later'), false)
  assert.deepEqual(await shown(), before)
  const [reader] = (await home.status()).instances.filter(
    ({ cluster, role }) => cluster === 'demo' && role === 'reader',
  )
  await until('the reader has the earlier data', () => exists('dropped', reader), 60_000)

  const startedMs = performance.now()
  const output = await home.succeeds('backtrack', 'demo', bad.toISOString())
  // The cluster of MySQL's test has an external source.
  assert.match(
    output,
    /^cluster demo has its data of .+\n(warning: Replication .+ was stopped.+\n)?to undo this: \S+ backtrack demo \d{4}-/,
  )
  assert.deepEqual([await exists('later'), await exists('dropped')], [true, false])
  console.log(`backtracked and queried in ${Math.round(performance.now() - startedMs)} ms`)
}
