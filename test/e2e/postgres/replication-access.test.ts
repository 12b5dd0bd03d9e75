// e2e: always
/** Only readers of the same cluster may receive the WAL of a writer, which contains all of its data. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { REPLICATION_ROLE } from '../../../src/engine/postgres/sql/role-names.ts'
import {
  type Certified,
  createAuthority,
  issueClient,
  issueServer,
  replicationName,
} from '../../../src/system/crypto/certificates.ts'
import { authority, installed, MASTER, PostgresInstance, VOLUME } from '../../support/engines/postgres-instance.ts'
import { readLag } from '../../support/engines/server-queries.ts'
import { until } from '../../support/harness/waiting.ts'

const validity = { nowMs: Date.now(), days: 1 }
const own = replicationName(VOLUME)

// The oldest version matches names in certificates differently, and the newest shows more to members of pg_monitor.
for (const version of ['14', '18']) {
  describe(`the WAL of PostgreSQL ${version}`, () => {
    let writer: PostgresInstance
    before(async () => {
      writer = await PostgresInstance.running('writer', await installed(version))
    })
    after(() => writer?.remove())

    const identify = async (credentials: Certified | undefined, options: pg.ClientConfig = {}): Promise<unknown> => {
      const { address } = writer.configuration
      const ssl = { ca: authority.certificate, host: address, cert: credentials?.certificate, key: credentials?.key }
      const replication = { user: REPLICATION_ROLE, replication: 'true', ssl, ...options }
      const client = await writer.connect(replication)
      try {
        return (await client.query('IDENTIFY_SYSTEM')).rows[0]?.systemid
      } finally {
        await client.end()
      }
    }

    it('is sent to readers with a certificate of the cluster', async () => {
      assert.match(`${await identify(issueClient(authority, own, validity))}`, /^\d+$/)
    })

    it('is not sent with any other certificate', async () => {
      const stranger = createAuthority('Borealis tests', validity)
      const others: Record<string, Certified | undefined> = {
        'no certificate': undefined,
        'that of another cluster': issueClient(authority, replicationName('vol-0000002b'), validity),
        "a server's with the name of the cluster": issueServer(authority, [own], validity),
        'that of another authority with the same name': issueClient(stranger, own, validity),
      }
      for (const [what, credentials] of Object.entries(others)) await assert.rejects(identify(credentials), what)
      const reader = issueClient(authority, own, validity)
      // The certificate is only valid for replication, and only for its role.
      await assert.rejects(identify(reader, { replication: undefined } as pg.ClientConfig), { code: '28000' })
      await assert.rejects(identify(reader, { user: MASTER }), { code: '28000' })
    })

    it('is not sent for a password, not even that of an earlier version', async () => {
      const superuser = await writer.superuser()
      await superuser.query(`ALTER ROLE ${REPLICATION_ROLE} PASSWORD 'left-behind'`)
      await assert.rejects(identify(undefined, { password: 'left-behind' }))
      await writer.ensureUsers()
      const { rows } = await superuser.query('SELECT rolpassword FROM pg_authid WHERE rolname = $1', [REPLICATION_ROLE])
      assert.deepEqual(rows, [{ rolpassword: null }])
      await superuser.end()
    })

    it('can be received by a standby whose settings reveal no secret to SQL', async () => {
      const standby = await PostgresInstance.copyOf(writer)
      try {
        const credentials = issueClient(authority, own, validity)
        const { address: host, port } = writer.configuration
        await writer.query('CREATE ROLE watcher LOGIN IN ROLE pg_monitor')
        await standby.engine.start({ ...standby.configuration, primary: { host, port, credentials } })
        await until('the standby is streaming', async () => (await standby.engine.session(readLag)).streaming)
        await until('the standby has replayed the role', async () => {
          const roles = await standby.engine.session((query) => query(`SELECT FROM pg_roles WHERE rolname = 'watcher'`))
          return roles.length > 0
        })
        const seen = await standby.engine.session(async (query) => {
          await query('SET SESSION AUTHORIZATION watcher')
          return [
            ...(await query('SELECT name, setting FROM pg_settings')),
            ...(await query('SELECT conninfo FROM pg_stat_wal_receiver')),
          ]
        })
        const text = JSON.stringify(seen)
        assert.match(text, /sslkey=/)
        assert.doesNotMatch(text, /password=|PRIVATE KEY/)
      } finally {
        await standby.remove()
      }
    })
  })
}
