/** A MySQL server through the proxy of clusters with IAM roles, and without it */
import { readFileSync } from 'node:fs'
import { MYSQL_PROXY } from '../src/engine/mysql/proxy/proxy-settings.ts'
import { MysqlClient } from '../test/support/engines/mysql-client.ts'
import { MysqlInstance, SERVER_NAME } from '../test/support/engines/mysql-instance.ts'
import { proxyOf } from '../test/support/engines/mysql-s3.ts'
import { until } from '../test/support/harness/waiting.ts'
import type { Bench } from './table.ts'

const SLICES = 10
const QUERIES = 1000
const LOGINS = 50
/** One answer of 16 MB less its header, repeated. */
const ROWS = 200
const ROW_BYTES = 100_000
/** The resolution of processor time in /proc is 10 ms. */
const CLOCK_STEP_MS = 10

function processorMs(pid: number): number {
  // The fields after the name, which may contain any characters. Fields 14 and 15 are user and system time.
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? []
  return (Number(fields[11]) + Number(fields[12])) * CLOCK_STEP_MS
}

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0

export const run: Bench = async ({ log }) => {
  const mysql = await MysqlInstance.running()
  try {
    await mysql.engine.configure({ parameters: MYSQL_PROXY.settings })
    await until('the proxy accepts clients', () => mysql.engine.report.proxy === true, 60_000)
    const { host, port } = mysql.address
    const proxyPid = proxyOf(process.pid)
    const connect = (address: string) =>
      MysqlClient.connect({
        ...{ host: address, port, user: mysql.master.name, password: mysql.master.password },
        ...{ ca: mysql.authority, serverName: SERVER_NAME, connectMsMax: 10_000, answerMsMax: 60_000 },
      })
    const sides = [
      { name: 'server', address: host },
      { name: 'through the proxy', address: MYSQL_PROXY.address(host) },
    ].map((side) => ({ ...side, trip: [] as number[], login: [] as number[], rows: [] as number[] }))
    const spent = { trip: 0, login: 0, rows: 0 }
    for (let slice = 0; slice < SLICES; slice++) {
      for (const side of sides) {
        const client = await connect(side.address)
        const measure = async (what: 'trip' | 'login' | 'rows', count: number, once: () => Promise<unknown>) => {
          const [beganMs, usedMs] = [performance.now(), processorMs(proxyPid)]
          for (let i = 0; i < count; i++) await once()
          side[what].push(((performance.now() - beganMs) * 1000) / count)
          if (side.address !== host) spent[what] += ((processorMs(proxyPid) - usedMs) * 1000) / count / SLICES
        }
        await measure('trip', QUERIES, () => client.query('DO 1'))
        await measure('login', LOGINS, async () => (await connect(side.address)).drop())
        await measure('rows', 1, () =>
          client.query(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS})
            SELECT REPEAT('x', ${ROW_BYTES}) FROM n`),
        )
        client.drop()
      }
      log(`slice ${slice + 1} of ${SLICES}`)
    }
    const rowsOf = (what: 'trip' | 'login' | 'rows', title: string) => ({
      title,
      compared: 'the same server, by turns',
      settings: { client: 'TLS', slices: SLICES },
      columns: [
        { name: 'time', unit: 'us' },
        { name: "proxy's processor time", unit: 'us' },
      ],
      ratio: { column: 'time', baseline: 'server', better: 'lower' } as const,
      rows: sides.map((side) => ({
        name: side.name,
        values: [Math.round(median(side[what])), side.address === host ? null : Math.round(spent[what])],
      })),
    })
    return [
      rowsOf('trip', 'DO 1'),
      rowsOf('login', 'login'),
      rowsOf('rows', `a result of ${(ROWS * ROW_BYTES) / 1e6} MB`),
    ]
  } finally {
    await mysql.remove()
  }
}
