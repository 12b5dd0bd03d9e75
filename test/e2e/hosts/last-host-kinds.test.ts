// e2e: release, alone
/** `host recover` with MySQL and DSQL, on a survivor that ran until the end and was stopped cleanly. */

import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { ENGINE_MAJOR } from '../../../src/records/clusters/dsql-records.ts'
import { sessionOf } from '../../robustness/ledger.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { installed } from '../../support/engines/postgres-instance.ts'
import { announcedMs, commitAcrossSeconds, createLedger, type HostsLedger } from '../../support/hosts/hosts-ledger.ts'
import type { RegionHost } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'
import { WriterSessions } from '../../support/hosts/writer-sessions.ts'

describe('the last host of three with MySQL and DSQL', {
  skip: (await hostsProblem()) || ((await mysqlProblem()) ?? false),
}, async () => {
  const region = await suiteHosts(3)
  let sessions: WriterSessions
  const ledgers = new Map<string, HostsLedger>()

  const connectToDsql = async (host: RegionHost) =>
    sessionOf(async (statement) => {
      const rows = await host.borealis('dsql', 'psql', 'shop', '-Atqc', statement)
      return rows.split('\n').flatMap((id) => (id === '' ? [] : { id }))
    })
  const eachLedger = (work: (ledger: HostsLedger) => unknown) => Promise.all([...ledgers.values()].map(work))

  before(async () => {
    await installed(ENGINE_MAJOR)
    // The announced times are compared with the clock of this process.
    for (const { home } of region.hosts) Object.assign(home.environment, { NODE_OPTIONS: '' })
    const first = region.host(1)
    await first.up('--no-demo')
    await region.grow()
    await Promise.all([
      first.borealis('cluster', 'create', 'demo', '--engine', 'mysql', '--zone', 'a'),
      first.borealis('dsql', 'create', 'shop'),
    ])
    sessions = await WriterSessions.of(first, { connectMsMax: 3000, answerMsMax: 5000 })
    ledgers.set('demo', await createLedger(sessions.connect, first))
    ledgers.set('shop', await createLedger(connectToDsql, first))
  })

  it('keeps all rows from before the announced times, and accepts new ones', async (test) => {
    const last = region.host(2)
    await eachLedger((ledger) => ledger.runOn(region.host(1)))
    await eachLedger(commitAcrossSeconds)
    const lostMs = Date.now()
    await Promise.all(region.others(last).map(({ machine }) => machine.powerOff()))
    await eachLedger((ledger) => ledger.stop())
    await last.borealis('down')
    const output = await last.borealis('host', 'recover', '--hosts-off', 'host-3,host-1', '--memory-mib', '256')
    test.diagnostic(output)
    for (const [name, ledger] of ledgers) {
      const timeMs = announcedMs(output, name)
      assert(lostMs - timeMs < 20_000, `${name} is ${lostMs - timeMs} ms too early`)
      test.diagnostic(`${name} has lost ${await ledger.check(last, { completeUntilMs: timeMs })} rows`)
      ledger.runOn(last)
    }
    await eachLedger((ledger) => ledger.commits(2))
    await eachLedger((ledger) => ledger.stop())
    await eachLedger((ledger) => ledger.check(last))
  })
})
