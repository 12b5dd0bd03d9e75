// e2e: always
/** MySQL keeps what it has acknowledged, whatever is killed, and recovers from any point of the volume log. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { isAlive } from '../../../src/system/process/processes.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { someOf, TESTS_ALL } from '../../support/harness/cases.ts'
import { until } from '../../support/harness/waiting.ts'
import { checkLoad, MysqlLoad, onServer } from '../../support/load/mysql-load.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const RECOVERY_MS_MAX = 180_000
const BRANCHES = TESTS_ALL ? 3 : 1

const kill = (pid: number | null): void => {
  assert(pid !== null)
  process.kill(pid, 'SIGKILL')
}

describe('MySQL under load', { skip: (await mysqlProblem()) ?? false }, () => {
  let home: RegionHome
  let load: MysqlLoad
  before(async () => {
    home = await RegionHome.make(['--engine', 'mysql', '--memory-mib', '256'])
    await home.up()
    load = await MysqlLoad.start(home)
  })
  after(async () => {
    await load?.stop()
    await home?.[Symbol.asyncDispose]()
  })

  const untilWritten = async (since: readonly number[]): Promise<void> => {
    const isWritten = () => load.acknowledged.every((number, i) => number > (since[i] ?? 0) + 2)
    await until('all sessions write again', isWritten, RECOVERY_MS_MAX)
  }

  /** Resolves when the server has ended, which continues to commit for a moment after another process was killed. */
  async function killOfWriter(victim: 'enginePid' | 'serverPid' | 'pid'): Promise<void> {
    const writer = await home.writer()
    kill(writer[victim])
    await until('the server has ended', () => !isAlive(writer.enginePid ?? assert.fail('no server runs')))
  }

  const faults: readonly (readonly [string, () => Promise<void>])[] = [
    ['its server', () => killOfWriter('enginePid')],
    ['the file server', () => killOfWriter('serverPid')],
    ['the whole instance', () => killOfWriter('pid')],
    ['a storage zone', async () => kill(await home.zonePid('b'))],
  ]
  for (const [name, fault] of someOf(faults)) {
    it(`loses nothing when ${name} is killed`, async () => {
      await untilWritten(load.acknowledged)
      await fault()
      const acknowledged = load.acknowledged
      await untilWritten(acknowledged)
      await onServer(home, (query) => checkLoad(query, acknowledged))
    })
  }

  const durableLsn = async (): Promise<number> => {
    const lsn = (await home.status()).clusters.find(({ name }) => name === 'demo')?.volume.vdl
    assert(typeof lsn === 'number')
    return lsn
  }

  it('recovers from points of the volume log between its writes', async () => {
    const points: { readonly lsn: number; readonly acknowledged: readonly number[] }[] = []
    for (let i = 0; i < BRANCHES; i++) {
      await untilWritten(load.acknowledged)
      const { acknowledged } = load
      // The second new value was certainly reported after that.
      let lsn = await durableLsn()
      for (let news = 0; news < 2; news++) {
        const before = lsn
        lsn = await until('the volume grows', async () => {
          const now = await durableLsn()
          return now > before && now
        })
      }
      points.push({ lsn, acknowledged })
    }
    await load.stop()
    for (const { lsn, acknowledged } of points) {
      await home.succeeds('cluster', 'branch', 'demo', 'past', '--at', `${lsn}`)
      await onServer(home, (query) => checkLoad(query, acknowledged), 'past-1')
      await home.succeeds('cluster', 'delete', 'past')
    }
  })
})
