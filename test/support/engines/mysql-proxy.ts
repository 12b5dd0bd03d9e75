import { MYSQL_PROXY } from '../../../src/engine/mysql/proxy/proxy-settings.ts'
import { until } from '../harness/waiting.ts'
import type { MysqlInstance } from './mysql-instance.ts'

/** Gives a server a proxy for a while. @param use gets the options with which the client connects to it */
export async function withProxy(
  { engine, address }: MysqlInstance,
  use: (options: readonly string[]) => Promise<void>,
): Promise<void> {
  await engine.configure({ parameters: MYSQL_PROXY.settings })
  try {
    await until('the proxy accepts clients', () => engine.report.proxy === true, 60_000)
    await use([`--host=${MYSQL_PROXY.address(address.host)}`])
  } finally {
    await engine.configure({ parameters: {} })
  }
}
