// e2e: always
/** PostgreSQL's logs in all formats must be complete and contain no secrets. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { installed, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'

const SECRETS = ['hunter2', 'tr0ub4dor', 'correct-horse', 'left-secret']

// Version 14 has no jsonlog.
for (const [version, destination] of [
  ['14', 'stderr,csvlog'],
  ['18', 'stderr,csvlog,jsonlog'],
] as const) {
  describe(`the log of PostgreSQL ${version}`, () => {
    let instance: PostgresInstance
    let client: pg.Client
    const folder = (): string => instance.place.folders.logs
    const files = (): string[] => readdirSync(folder()).filter((name) => name.startsWith('postgresql.log.'))
    const text = (): string =>
      files()
        .map((name) => readFileSync(join(folder(), name), 'utf8'))
        .join('\n')
    /** Each file is created with its first entry. */
    const allLogsHave = (part: string): boolean =>
      files().filter((name) => readFileSync(join(folder(), name)).includes(part)).length ===
      destination.split(',').length
    const parameters = {
      log_destination: destination,
      // Otherwise, new files begin at the full hour.
      log_rotation_age: '0',
      log_statement: 'all',
      log_min_duration_statement: '0',
      log_connections: 'on',
      shared_preload_libraries: 'pg_stat_statements',
    }

    before(async () => {
      instance = await PostgresInstance.empty('logged', await installed(version))
      await instance.create()
      await instance.engine.start({ ...instance.configuration, parameters })
      await instance.ensureUsers()
      client = await instance.connect()
    })
    after(async () => {
      await client?.end().catch(() => {})
      await instance?.remove()
    })

    it('has statements, errors and parameters without passwords', async () => {
      await client.query(`CREATE ROLE one LOGIN\nPASSWORD 'hunter2'`)
      await client.query('CREATE TABLE users (name text, password text UNIQUE)')
      for (const _ of [1, 2])
        await client.query('INSERT INTO users (name, password) VALUES ($1, $2)', ['bob', 'tr0ub4dor']).catch(() => {})
      await assert.rejects(client.query('ALTER ROLE one PASSWORD "correct-horse"'), { code: '42601' })
      await client.query(`SELECT 'the last' AS said`)
      await until('the last statement is in all logs', () => allLogsHave('the last'))
      const log = text()
      for (const secret of SECRETS) assert(!log.includes(secret), secret)
      assert.match(log, /CREATE ROLE one LOGIN\n\tPASSWORD '\*\*\*'/)
      assert.match(log, /duplicate key value violates unique constraint "users_password_key"/)
      assert.match(log, /connection authorized: user=postgres/)
      assert.equal(files().length, destination.split(',').length)
    })

    it('has no lines that were chosen as the user or database of a refused login', async () => {
      const forged = '\n2026-01-01 00:00:00.000 UTC::@:[1]:00000:LOG:  forged\r'
      const { address, port } = instance.configuration
      await assert.rejects(instance.connect({ user: `a${forged}` }))
      await assert.rejects(instance.connect({ database: `b${forged}` }))
      await assert.rejects(instance.connect({ user: 'c', database: forged, ssl: false }))
      // PostgreSQL refuses this request before it has shortened the name.
      const request = Buffer.from(`\0\0\0\0\0\x03\0\0user\0d${forged.repeat(100)}\0replication\0\rwrong\0\0`)
      request.writeInt32BE(request.length)
      await once(connect(port, address).end(request).resume(), 'close')
      await until('the last refusal is in all logs', () => allLogsHave('wrong'))
      const log = text()
      assert.doesNotMatch(log, /^\t?2026-01-01|\r/m)
      assert.match(log, /^[^\t].*\):a\\n2026.*@postgres:\[\d+\]:28P01:FATAL: .* user "a\\n2026.*forged\\r"$/m)
      assert.match(log, /^[\d :.-]+ UTC:[\d.]+\(\d+\):postgres@postgres:\[\d+\]:00000:LOG: {2}statement/m)
    })

    it('is in files that belong to the engine and that SQL lists', async () => {
      for (const name of files()) {
        const { uid, mode } = statSync(join(folder(), name))
        assert.deepEqual([uid, mode & 0o777], [instance.place.account?.uid ?? process.getuid?.(), 0o600])
      }
      const listed = await instance.engine.session((query) => query('SELECT name FROM pg_ls_logdir()'))
      for (const name of files())
        assert(
          listed.some((row) => row.name === name),
          name,
        )
    })

    it('and the statement statistics have no password verifiers', async () => {
      await instance.engine.session((query) => query('CREATE EXTENSION pg_stat_statements SCHEMA public'))
      const { rows } = await client.query('SELECT query FROM public.pg_stat_statements')
      assert(rows.length > 0)
      for (const { query } of rows) assert.doesNotMatch(query, /SCRAM-SHA-256\$/)
    })

    it('has all lines of many concurrent sessions', async () => {
      const clients = await Promise.all(Array.from({ length: 4 }, () => instance.connect()))
      const sums = await Promise.all(
        clients.map(async (each, session) => {
          const said: string[] = []
          for (let i = 0; i < 50; i++) {
            // Longer than an atomic write to a pipe, and than one write of the log collector.
            const word = createHash('sha256')
              .update(`${session}/${i}`)
              .digest('hex')
              .repeat(1 + ((i * 37) % 200))
            await each.query(`SELECT '${word}' AS "${session}/${i}"`)
            said.push(`SELECT '${word}' AS "${session}/${i}"`)
          }
          await each.end()
          return said
        }),
      )
      const stderrLog = (): string => readFileSync(join(folder(), files().sort()[0] ?? ''), 'utf8')
      await until('the last statement of each session is written', () =>
        sums.every((said) => stderrLog().includes(said.at(-1) ?? '')),
      )
      const log = stderrLog()
      for (const said of sums.flat()) assert(log.includes(`statement: ${said}\n`), said.slice(0, 80))
    })

    it('has secrets of earlier versions masked at the next start', async () => {
      await client.end()
      await instance.engine.stop('fast', 10_000)
      const left = join(folder(), 'postgresql.log.2026-01-01-0000')
      const line = '2026-01-01 00:00:00.000 UTC::@:[1]:00000:LOG:  statement:'
      writeFileSync(left, `${line} SELECT 1\n${line} ALTER ROLE one PASSWORD 'left-secret'\n`)
      await instance.forgetMaskedLogs()
      await instance.engine.start({ ...instance.configuration, parameters })
      await until('the password is masked', () => readFileSync(left, 'utf8').includes('***'))
      assert.equal(readFileSync(left, 'utf8'), `${line} SELECT 1\n${line} ALTER ROLE one PASSWORD '***'\n`)
    })

    it('has the reason for the end of an engine in its last lines', async () => {
      const session = await instance.connect()
      const { rows } = await session.query('SELECT pg_backend_pid() AS pid')
      await assert.rejects(session.query(`SELECT 'PANIC:  forged'::int`))
      process.kill(rows[0].pid, 'SIGKILL')
      const state = await until(
        'the engine has failed',
        () => instance.engine.state.name === 'failed' && instance.engine.state,
      )
      assert.match(state.reason, /was terminated by signal 9/)
    })
  })
}
