/** How users connect with `mysql` and other clients. */

import type { ClientProgram } from '../interface/engine.ts'
import { socketFile } from './files/socket-file.ts'

export const MYSQL_CLIENT: ClientProgram = {
  name: 'mysql',
  relatedPrograms: ['mysqldump'],
  packageName: 'default-mysql-client',
  findInstalled: async (home, version, program) =>
    (await import('./installation/installation.ts')).installedClient(home, version, program),
  command: ({ host, port, user, authorityFile }, password) => ({
    args: [
      ...(host.startsWith('/') ? [`--socket=${socketFile(host)}`] : [`--host=${host}`, `--port=${port}`]),
      ...[`--user=${user}`, `--ssl-ca=${authorityFile}`],
    ],
    environment: { MYSQL_PWD: password },
  }),
  // Clients have no common parameter for certificates.
  url: ({ host, port, user, password, database = '' }) => {
    const login = password === undefined ? user : `${user}:${encodeURIComponent(password)}`
    return `mysql://${login}@${host}:${port}/${database}`
  },
  tlsOptions: (authorityFile) => `--ssl-mode=VERIFY_IDENTITY --ssl-ca=${authorityFile}`,
  // Clients cancel queries with `KILL QUERY` in another session.
  isCancelRequest: () => false,
}
