/** Accounts share their tables. `account-isolation.test.ts` compares the answers of the API; this test compares a member's rows. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AccountClients, createResources, type ServiceName, signingOf } from '../../test/support/api/account-fixture.ts'
import { requestsFor } from '../../test/support/api/account-requests.ts'
import { suiteApi } from '../../test/support/api/api-server.ts'
import { accountTables } from '../records/database/account-database.ts'

describe('the rows of a member account', () => {
  const api = suiteApi()

  it('are not changed by any request of the first account that names them', { timeout: 120_000 }, async () => {
    const { database, accounts } = api.plane
    const member = accounts.create('owner', Date.now()).id
    const named = await createResources(api, 'neptune', member)
    const rows = () =>
      accountTables(database).map((table) => database.prepare(`SELECT * FROM ${table} WHERE account = ?`).all(member))
    const before = rows()
    using visitor = new AccountClients(signingOf(api))
    let count = 0
    for (const [service, operations] of Object.entries(requestsFor(named, () => `fresh-${++count}`)))
      for (const [operation, inputs] of Object.entries(operations))
        for (const input of inputs) await visitor.call(service as ServiceName, operation, input).catch(() => {})
    assert.deepEqual(rows(), before)
  })
})
