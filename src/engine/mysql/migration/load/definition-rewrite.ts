/** Adapts the definitions of another server to a cluster. Pure. */

import { type AccountName, accountText } from '../../accounts/account-state.ts'
import { columnsAt } from '../catalog/column-definitions.ts'
import type { Definition } from '../catalog/definitions.ts'
import { type FindingList, note } from '../catalog/findings.ts'
import type { StatementEditor } from '../catalog/statement-editor.ts'
import { isReservedUser } from './account-statements.ts'

export const CONVERTED = note('tables are converted to InnoDB')
const OPTIONS = note("options for the source's storage are left out")
const REDEFINED = note('the master user becomes the definer in place of')

/** Engines that store rows themselves. */
export const CONVERTIBLE_ENGINE = /^(?:MyISAM|Aria|MEMORY|HEAP|ARCHIVE|CSV|TokuDB|RocksDB)$/i

const STORAGE_OPTION =
  /^(?:TABLESPACE|DIRECTORY|ENCRYPTION|COMPRESSION|PAGE_CHECKSUM|TRANSACTIONAL|`?(?:PAGE_COMPRESS\w+|ENCRYPTED|ENCRYPTION_KEY_ID)`?)$/i

/** The modes of MySQL 5.7 and MariaDB that 8.0 refuses. Servers list the parts of combined modes, too. */
const REMOVED_MODE =
  /^(?:NO_AUTO_CREATE_USER|NO_(?:FIELD|KEY|TABLE)_OPTIONS|DB2|MAXDB|MSSQL|MYSQL323|MYSQL40|ORACLE|POSTGRESQL|IGNORE_BAD_TABLE_OPTIONS)$/i

export const supportedModes = (sqlMode: string): string =>
  sqlMode
    .split(',')
    .filter((mode) => !REMOVED_MODE.test(mode))
    .join(',')

/** Rewrites the options of a table and its partitions, or of a database. */
export function rewriteStorage(editor: StatementEditor, database: string, findings: FindingList): void {
  const { words } = editor
  const open = columnsAt(editor)
  if (open < 0 && !/^CREATE (?:DATABASE|SCHEMA)$/.test(editor.head(2))) return
  const nameAt = open < 0 ? (words[2] === 'IF' ? 5 : 2) : open - 1
  const name = open < 0 ? editor.valueAt(nameAt) : `${database}.${editor.valueAt(nameAt)}`
  for (let at = (open < 0 ? nameAt : editor.closing(open)) + 1; at < words.length && words[at] !== 'SELECT'; at++) {
    const word = words[at]!
    const valueAt = words[at + 1] === '=' ? at + 2 : at + 1
    const value = editor.valueAt(valueAt)
    // Partitions and their columns can be named like options.
    if (words[at + 1] !== '=' && (editor.depths[at] !== 0 || !['ENGINE', 'TABLESPACE'].includes(word))) continue
    if (word === 'ENGINE' && CONVERTIBLE_ENGINE.test(value)) {
      editor.replace(valueAt, valueAt, 'InnoDB')
      findings.add(CONVERTED, name)
    } else if (word === 'ROW_FORMAT' && /^(?:FIXED|PAGE|TOKUDB_\w+)$/i.test(value)) editor.replace(at, valueAt, '')
    else if (STORAGE_OPTION.test(word) && value !== 'N') {
      const hasPrefix = word === 'DIRECTORY' || (open < 0 && words[at - 1] === 'DEFAULT')
      editor.replace(hasPrefix ? at - 1 : at, valueAt, '')
      findings.add(OPTIONS, `${word} of ${name}`)
    }
  }
}

const BEFORE_DEFINER = /^(?:OR|REPLACE|ALGORITHM|=|UNDEFINED|MERGE|TEMPTABLE)$/
const AFTER_DEFINER = /^(?:SQL|VIEW|FUNCTION|PROCEDURE|TRIGGER|EVENT)$/

/**
 * Makes the master user the definer of an object that has none, or one of the service.
 * @returns any other definer
 */
export function rewriteDefiner(
  editor: StatementEditor,
  masterUser: string,
  findings: FindingList,
): AccountName | undefined {
  const { words } = editor
  if (words[0] !== 'CREATE' && words[0] !== 'ALTER') return undefined
  const start = words.findIndex((word, at) => at > 0 && !BEFORE_DEFINER.test(word))
  const clause = `DEFINER=${accountText({ user: masterUser, host: '%' })} `
  if (words[start] !== 'DEFINER') {
    const takesDefiner = AFTER_DEFINER.test(`${words[start]}`) && !/^ALTER (?:FUNCTION|PROCEDURE)/.test(editor.head(2))
    if (takesDefiner) editor.surround(start, start, clause, '')
    return undefined
  }
  const userAt = start + 2
  const end = words.findIndex((word, at) => at > userAt && AFTER_DEFINER.test(word))
  if (end < 0) return undefined
  // An unquoted host has several tokens.
  const hostParts = words.slice(userAt + 2, end).map((_, i) => editor.valueAt(userAt + 2 + i))
  const definer = { user: editor.valueAt(userAt), host: words[userAt + 1] === '@' ? hostParts.join('') : '%' }
  if (words[userAt] !== 'CURRENT_USER') {
    if (!isReservedUser(definer.user, masterUser)) return definer
    findings.add(REDEFINED, `${definer.user}@${definer.host}`)
  }
  editor.replace(start, end - 1, clause)
  return undefined
}

/** Finds the `COMMENT` of a routine or event if `SHOW CREATE` has printed it in UTF-8, but the body in another character set. */
export function foreignCommentAt(editor: StatementEditor, { kind, variables }: Definition): number | undefined {
  if (!['FUNCTION', 'PROCEDURE', 'EVENT'].includes(kind) || variables.character_set_client?.startsWith('utf8'))
    return undefined
  const { words } = editor
  const at = words.findIndex(
    (word, at) => at > 0 && editor.depths[at] === 0 && /^(?:COMMENT|BEGIN|DO|CREATE|ALTER|SELECT)$/.test(word),
  )
  return words[at] === 'COMMENT' && editor.isText(at + 1) ? at + 1 : undefined
}
