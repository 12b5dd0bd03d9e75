/** MySQL as the engine of `global-database.ts`. */

import { MysqlClient } from '../engines/mysql-client.ts'
import { MASTER, PATIENCE_MS, type TestEngine } from './global-database.ts'

export const MYSQL: TestEngine = {
  name: 'aurora-mysql',
  async connect({ address: host, port, name: serverName, ca }) {
    const limits = { connectMsMax: 15_000, answerMsMax: PATIENCE_MS }
    const client = await MysqlClient.connect({ ...MASTER, ...limits, host, port, ca, serverName })
    try {
      await client.query(`USE ${MASTER.database}`)
    } catch (error) {
      client.drop()
      throw error
    }
    return { query: (sql) => client.query(sql), destroy: () => client.drop() }
  },
}
