/** Lets AWS's wrapper of a driver discover the topology of the demo cluster, split reads from writes, and survive a failover. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { endWithUs } from '../harness/child-processes.ts'
import { until } from '../harness/waiting.ts'
import type { RegionHome } from '../region/region-home.ts'

const CLIENT = join(import.meta.dirname, 'wrapper-client.ts')

interface Answered {
  readonly id: string
  readonly isReader: boolean
}

interface Seen {
  connected?: Answered
  readOnly?: Answered
  readWrite?: Answered
  inserting?: number
  error?: string
  why?: string
  failedOver?: Answered | null
  acknowledged?: number
  there?: number
}

/**
 * The cluster must have a reader. @param packages the folder with `aws-advanced-nodejs-wrapper` and the driver
 * @throws AssertionError
 */
export async function checkWrapper(home: RegionHome, engine: 'postgres' | 'mysql', packages: string): Promise<void> {
  const { endpoints, names } = await home.status()
  const nameOf = (type: string): string => endpoints.find((each) => each.type === type)?.dnsName ?? ''
  const before = (await home.writer()).name
  const wanted = {
    engine,
    packages,
    host: nameOf('writer'),
    suffix: nameOf('instance').replace(/^[^.]+\./, ''),
    dns: names.dns,
    password: (await home.succeeds('cluster', 'password', 'demo')).trim(),
    authority: join(home.root, 'authority.crt'),
  }
  const client = endWithUs(
    spawn(process.execPath, [CLIENT, JSON.stringify(wanted)], { stdio: ['ignore', 'pipe', 'inherit'] }),
  )
  const seen: Seen = {}
  createInterface({ input: client.stdout! }).on('line', (line) => {
    if (line.startsWith('{')) Object.assign(seen, JSON.parse(line))
  })
  await until('the client inserts', () => seen.inserting, 60_000)
  assert.deepEqual(seen.connected, { id: before, isReader: false })
  assert.equal(seen.readOnly?.isReader, true)
  assert.notEqual(seen.readOnly?.id, before)
  assert.deepEqual(seen.readWrite, { id: before, isReader: false })

  await home.succeeds('failover', 'demo')
  await until('the client reports the failover', () => seen.error, 150_000)
  assert.equal(seen.error, 'FailoverSuccessError', seen.why ?? 'another error')
  const after = (await home.writer()).name
  assert.notEqual(after, before)
  assert.deepEqual(seen.failedOver, { id: after, isReader: false })
  // One row may have been committed but not acknowledged.
  const { acknowledged = 0, there } = seen
  assert.ok(there === acknowledged || there === acknowledged + 1, `${there} of ${acknowledged}`)
}
