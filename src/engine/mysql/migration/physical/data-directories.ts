/** MySQL's data directories as the source of an import. */
import { relative, resolve } from 'node:path'
import type { Finding, SourceServer } from '../../../interface/migration.ts'
import { BackupRefusal } from '../../../migration/physical/backup-refusal.ts'
import type { PhysicalFormat } from '../../../migration/physical/physical-importer.ts'
import type { PrivateCopy } from '../../../migration/physical/private-copy.ts'
import { LOWER_CASE_NAMES } from '../../files/data-directory.ts'
import { literal } from '../../sql/quoting.ts'
import { type Query, withSession } from '../../sql/session.ts'
import { ADMINISTRATOR } from '../../sql/user-names.ts'
import { seriesOf } from '../../versions/versions.ts'
import { checkStopped, isDataDirectory, readFacts } from './directory-facts.ts'
import { installServerFor, startServer } from './temporary-server.ts'

/** Enough for the dictionary of a million tables. */
const SESSION_MS_MAX = 1_800_000
/** Matches logs, keys and configuration. The directories of databases have no dots in their names. */
const NOT_DATA = /^(?:[^/]*\.(?:\d{6,}|index|err|log|pem|cnf|sock|lock)|lost\+found)$/
const ENABLED_EVENT = "SELECT 1 FROM information_schema.events WHERE status = 'ENABLED' LIMIT 1"

/** InnoDB starts without the files of tables, and only logs a warning. */
async function checkTablespaces(query: Query, copy: PrivateCopy): Promise<void> {
  for (const { file } of await query('SELECT path AS file FROM information_schema.innodb_datafiles')) {
    const path = relative(copy.data, resolve(copy.data, `${file}`))
    if (path.startsWith('..') || !(await copy.has(path)))
      throw new BackupRefusal(
        `the directory lacks the tablespace ${file}`,
        "copy the file into it; that of a table belongs in its database's directory",
      )
  }
}

/** Ends prepared transactions, whose locks could block the copy. */
async function rollBackPrepared(query: Query): Promise<string[]> {
  const notes: string[] = []
  for (const { formatID, gtrid_length, data } of await query('XA RECOVER CONVERT XID')) {
    const [hex, split] = [`${data}`.slice('0x'.length), 2 * Number(gtrid_length)]
    await query(`XA ROLLBACK X${literal(hex.slice(0, split))}, X${literal(hex.slice(split))}, ${Number(formatID)}`)
    notes.push(`the prepared XA transaction ${data} is rolled back`)
  }
  return notes
}

export const DATA_DIRECTORIES: PhysicalFormat = {
  name: 'MySQL data directory',
  dataParameters: [LOWER_CASE_NAMES],
  serverNotes: /^(?:writes to|DDL on|events will not run|settings that differ|the source's settings)/,
  recognizes: isDataDirectory,

  async serve(path, copy, use) {
    await checkStopped(path)
    const { release, options } = await readFacts(path)
    const installation = await installServerFor(release, copy.options)
    await copy.addDirectory(path, '', (each) => !NOT_DATA.test(each))
    await checkStopped(path)
    const { series } = installation.version
    const notes = series === seriesOf(release) ? [] : [`MySQL ${series} reads the data, which is of ${release}`]
    if (await copy.has('#clone')) notes.push('CLONE leaves the tables of other storage engines than InnoDB empty')
    await using _server = await startServer(copy, installation, options)
    await withSession(copy.run, SESSION_MS_MAX, async (query) => {
      await checkTablespaces(query, copy)
      notes.push(...(await rollBackPrepared(query)))
      if ((await query(ENABLED_EVENT)).length > 0) notes.push('events run in the cluster once the import has finished')
    })
    const source: SourceServer = {
      host: copy.run,
      port: 0,
      user: ADMINISTRATOR,
      password: '',
      database: null,
      tls: 'disable',
    }
    return await use({ source, findings: notes.map((text): Finding => ({ is: 'note', text })) })
  },
}
