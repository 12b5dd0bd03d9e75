/** How users connect with `psql` and other clients of PostgreSQL. */

import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ClientProgram } from '../interface/engine.ts'
import { isCancelRequest, isUnroutedCancelRequest } from './wire/startup-requests.ts'

const DATABASE = 'postgres'

/** Clients verify the server's certificate and the host name in it. */
const TLS_MODE = 'verify-full'

/** Returns the directory of the link to a private socket (`process/private-socket.ts`), if the server has one. */
const hostOf = (host: string, port: number): string =>
  host.startsWith('/') && existsSync(join(dirname(host), `.s.PGSQL.${port}`)) ? dirname(host) : host

export const PSQL: ClientProgram = {
  name: 'psql',
  relatedPrograms: ['pg_dump', 'pg_dumpall', 'pg_repack', 'pg_restore', 'pgbench'],
  packageName: 'postgresql-client',
  snippetFormats: ['psql', 'node-postgres', 'prisma', 'django', 'jdbc'],
  async findInstalled(home, version, program) {
    const { findClientProgram } = await import('./installation/client-programs.ts')
    const path = await findClientProgram(home, version, program, (line) => process.stderr.write(`${line}\n`))
    return path === undefined ? undefined : [path]
  },
  command: ({ host, port, user, authorityFile }, password) => ({
    args: [],
    environment: {
      PGHOST: hostOf(host, port),
      PGPORT: `${port}`,
      PGUSER: user,
      PGPASSWORD: password,
      PGDATABASE: DATABASE,
      PGSSLMODE: TLS_MODE,
      PGSSLROOTCERT: authorityFile,
    },
  }),
  url: ({ host, port, user, password, database = DATABASE, authorityFile, hasLoginInQuery = false }) => {
    const login = { user, ...(password === undefined ? {} : { password }) }
    const parameters = Object.entries({
      ...(hasLoginInQuery ? login : {}),
      ...(authorityFile === undefined ? {} : { sslmode: TLS_MODE, sslrootcert: authorityFile }),
    }).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
    const prefix = hasLoginInQuery ? '' : `${Object.values(login).map(encodeURIComponent).join(':')}@`
    const query = parameters.length === 0 ? '' : `?${parameters.join('&')}`
    return `postgresql://${prefix}${host}:${port}/${encodeURIComponent(database)}${query}`
  },
  jdbcUrl: (options) => `jdbc:${PSQL.url({ ...options, hasLoginInQuery: true })}`,
  tlsOptions: (authorityFile) => `sslmode=${TLS_MODE} sslrootcert=${authorityFile}`,
  optionalTls: { 'rds.force_ssl': '0' },
  isCancelRequest,
  isUnroutedCancelRequest,
}
