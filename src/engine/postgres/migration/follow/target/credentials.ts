/**
 * The login of apply workers to the source. Members of `pg_read_all_data` can read a subscription's connection string, and backups
 * contain it. So the password is in a file of the instance, which has to be written again after a restart or a failover.
 */
import { basename, join } from 'node:path'
import { getCACertificates } from 'node:tls'
import type { Channel, LocalServer, SourceServer } from '../../../../interface/migration.ts'
import { literal } from '../../../sql/quoting.ts'
import { type Session, withLocal } from '../../connection/sessions.ts'
import { checkedId } from '../catalog/names.ts'

const passwordFile = ({ runFolder }: LocalServer, id: string): string =>
  join(runFolder, `source-${checkedId(id)}.pgpass`)
const authorityFile = ({ runFolder }: LocalServer, id: string): string => join(runFolder, `source-${checkedId(id)}.crt`)

export function connectionString(target: LocalServer, { id, source }: Channel, database: string): string {
  return Object.entries({
    // Up to 14, libpq does not find an IP address in a certificate.
    host: source.certificateName ?? source.host,
    ...(source.certificateName === undefined ? {} : { hostaddr: source.host }),
    port: `${source.port}`,
    user: source.user,
    dbname: database,
    passfile: passwordFile(target, id),
    sslmode: source.tls,
    ...(source.tls.startsWith('verify') ? { sslrootcert: authorityFile(target, id) } : {}),
    // Workers connect asynchronously, so `connect_timeout` would not apply.
    tcp_user_timeout: '30000',
    keepalives_idle: '10',
  })
    .map(([name, value]) => `${name}='${value.replace(/['\\]/g, '\\$&')}'`)
    .join(' ')
}

/**
 * The files lie beside the server's private key, among its encrypted temporary files. The server writes them itself, as only it may
 * see that mount. The script gets a link as `$link` and its file as `$file`.
 */
function copyToScript({ runFolder }: LocalServer, link: string, rows: string, script: string): string {
  const word = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`
  const program = `set -e; umask 077; link=${word(link)}; key=$(readlink -f ${word(join(runFolder, 'server.key'))})
    file="\${key%/*}/${basename(link)}.data"; ${script}`
  return `COPY (${rows}) TO PROGRAM ${literal(program)}`
}

async function writeFile(server: LocalServer, target: Session, link: string, content: string): Promise<void> {
  // A parameter keeps the content out of `pg_stat_activity`.
  await target.query(`SELECT FROM set_config('borealis.content', $1, false)`, [Buffer.from(content).toString('base64')])
  const script = 'base64 -d > "$file.$$"; mv "$file.$$" "$file"; ln -sf "$file" "$link"'
  await target.query(copyToScript(server, link, `SELECT current_setting('borealis.content')`, script))
}

function passwordLine({ host, certificateName, port, user, password }: SourceServer): string {
  const field = (text: string): string => text.replace(/[:*\\]/g, '\\$&')
  return `${field(certificateName ?? host)}:${port}:*:${field(user)}:${field(password)}\n`
}

export function writeCredentials(server: LocalServer, { id, source }: Channel, signal: AbortSignal): Promise<void> {
  const write = async (target: Session): Promise<void> => {
    await writeFile(server, target, passwordFile(server, id), passwordLine(source))
    if (source.tls.startsWith('verify'))
      await writeFile(server, target, authorityFile(server, id), source.authority ?? getCACertificates().join('\n'))
  }
  return withLocal(server, 'postgres', write, { signal })
}

export async function removeCredentials(server: LocalServer, target: Session, id: string): Promise<void> {
  for (const link of [passwordFile(server, id), authorityFile(server, id)])
    await target.query(copyToScript(server, link, 'SELECT WHERE false', 'rm -f "$file" "$link"'))
}
