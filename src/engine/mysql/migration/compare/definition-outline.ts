/**
 * Reduces the output of `SHOW CREATE` to parts that all versions print alike. Every token counts unless a rule here removes it.
 * Pure.
 */
import { columnsAt } from '../catalog/column-definitions.ts'
import type { Definition } from '../catalog/definitions.ts'
import { FindingList } from '../catalog/findings.ts'
import { StatementEditor } from '../catalog/statement-editor.ts'
import { foreignCommentAt, rewriteDefiner, rewriteStorage, supportedModes } from '../load/definition-rewrite.ts'

/** The text of each part of an object, by a name for users: `column price` */
export type Outline = Map<string, string>

export interface OutlineOptions {
  readonly masterUser: string
  /** `Channel.isManaged` */
  readonly isManaged: boolean
  /** `Session.release` of the target. */
  readonly release: number
  /** Whether the source has the same release, and so prints expressions in the same way. */
  readonly isSameRelease: boolean
}

type Rules = readonly (readonly [RegExp, string])[]

/** Rules apply to tokens that each have a space before them. Collations are compared through `information_schema`. */
const OF_TYPES: Rules = [
  [/ (\w*INT|YEAR) \( \d+ \)(?! UNSIGNED ZEROFILL)/g, ' $1'],
  [/ GEOMETRYCOLLECTION\b/g, ' GEOMCOLLECTION'],
  [/(?: DEFAULT)? (?:CHARACTER SET|CHARSET|COLLATE)(?: =)? \w+/g, ''],
]
/** Clauses that mean the same as their absence. InnoDB has only B-trees. */
const OF_ITEMS: Rules = [
  ...OF_TYPES,
  [
    / DEFAULT NULL\b|(?<! NOT) NULL\b| USING (?:BTREE|HASH)| KEY_BLOCK_SIZE = \d+| ON (?:DELETE|UPDATE) (?:RESTRICT|NO ACTION)/g,
    '',
  ],
  [/ (?:STORAGE|COLUMN_FORMAT) \w+/g, ''],
]
/** Storage options, and the counter, which is set at the cutover. */
const OF_OPTIONS: Rules = [
  ...OF_TYPES,
  [
    /(?: DEFAULT)? (?:AUTO_INCREMENT|ENCRYPTION|ROW_FORMAT|KEY_BLOCK_SIZE|CHECKSUM|DELAY_KEY_WRITE|PACK_KEYS) = \S+| STORAGE \w+/g,
    '',
  ],
]
/** The status of an event is set at the cutover. */
const OF_EVENTS: Rules = [[/(?<= PRESERVE) (?:ENABLE|DISABLE(?: ON \w+)?)/, '']]

const joined = (tokens: readonly string[], rules: Rules = []): string =>
  rules.reduce(
    (text, [pattern, replacement]) => text.replace(pattern, replacement),
    tokens.map((each) => ` ${each}`).join(''),
  )

/** Returns the tokens without spaces in them: strings in hex, however they were written. */
function tokensOf(editor: StatementEditor): string[] {
  return editor.words.map((word, at) => {
    if (editor.isText(at))
      return `0x${editor.words[at - 1] === 'X' ? editor.valueAt(at).toLowerCase() : editor.bytesAt(at).toString('hex')}`
    if (word.startsWith('`')) return `\`${encodeURI(editor.valueAt(at).toUpperCase())}`
    if (/[^ -~]/.test(word)) return encodeURI(editor.valueAt(at).toUpperCase())
    if (word === 'X' && editor.isText(at + 1)) return ''
    return /^\d/.test(word) ? word.toLowerCase() : word.replace('UTF8MB3', 'UTF8')
  })
}

/**
 * Servers print an expression from its parsed form, with parentheses and introducers of their own. Releases also differ in
 * keywords, functions and tests for truth (`0 <> x`), which leaves the set of names, literals and operators.
 */
function expressionOf(tokens: readonly string[], { isSameRelease }: OutlineOptions): string {
  const kept = tokens.filter((each) => !/^(?:[()]|_\w+|)$/.test(each))
  if (isSameRelease) return kept.join(' ')
  const operands = joined(kept, [[/ < >| AS `\S*/g, '']]).split(' ')
  return [...new Set(operands.filter((each) => /^(?:`|[<>+*/%]$|(?![01]$)\d)/.test(each)))].sort().join(' ')
}

function* tableParts(
  editor: StatementEditor,
  tokens: readonly string[],
  options: OutlineOptions,
): Generator<[string, string]> {
  const { words } = editor
  const open = columnsAt(editor)
  for (const [position, [first, last]] of editor.items(open).entries()) {
    const [plain, expressions]: [string[], string[]] = [[], []]
    for (let at = first; at <= last; at++)
      if (words[at] === '(' && /^(?:AS|DEFAULT|CHECK|[(,])$/.test(`${words[at - 1]}`)) {
        expressions.push(expressionOf(tokens.slice(at, editor.closing(at)), options))
        at = editor.closing(at)
      } else if (tokens[at]) plain.push(tokens[at]!)
    const text = [joined(plain, OF_ITEMS), ...expressions].join('\n')
    const nameAt = first + words.slice(first, last + 1).findIndex((word) => word.startsWith('`'))
    if (nameAt === first) yield [`column ${editor.valueAt(first)}`, position + text]
    else if (words[first] === 'PRIMARY') yield ['primary key', text]
    else
      yield [
        `${{ CHECK: 'check', FOREIGN: 'foreign key' }[`${words[nameAt + 1]}`] ?? 'index'} ${editor.valueAt(nameAt)}`,
        text,
      ]
  }
  const rest = tokens.slice(editor.closing(open) + 1)
  const partitions = rest.includes('PARTITION') ? rest.splice(rest.indexOf('PARTITION')) : []
  yield ['options', joined(rest, OF_OPTIONS)]
  // 5.7 prints the partitioning function as it was typed.
  const withoutFunction: Rules = [
    [/(?<=PARTITION BY(?: LINEAR)? (?:RANGE|LIST|HASH)) \(.*?(?= \( PARTITION | SUBPARTITIONS? | PARTITIONS |$)/g, ''],
  ]
  yield [
    'partitions',
    joined(partitions, [
      ...(options.isSameRelease ? [] : withoutFunction),
      [/`/g, ''],
      [/ [()]| _\w+/g, ''],
    ]).toUpperCase(),
  ]
}

function* partsOf({ kind }: Definition, editor: StatementEditor, options: OutlineOptions): Generator<[string, string]> {
  const tokens = tokensOf(editor)
  if (kind === 'TABLE') return yield* tableParts(editor, tokens, options)
  if (kind === 'DATABASE') return yield ['options', joined(tokens, OF_OPTIONS)]
  const kindAt = tokens.indexOf(kind)
  // A server resets the algorithm of a view that it cannot merge.
  yield [
    'definer or SQL SECURITY',
    tokens
      .slice(0, kindAt)
      .map((_, at) => editor.valueAt(at))
      .slice(tokens.indexOf('DEFINER'))
      .join(' '),
  ]
  if (kind === 'VIEW') {
    yield ['check option', tokens.at(-1) === 'OPTION' ? `${tokens.at(-3)}` : '']
    // 5.7 turns a list of columns into aliases.
    return yield ['query', expressionOf(tokens.slice(options.isSameRelease ? kindAt : tokens.indexOf('AS')), options)]
  }
  // 5.7 prints the head of a trigger as it was typed, so that is compared through `information_schema`.
  const text = joined(
    tokens.slice(kind === 'TRIGGER' ? tokens.indexOf('EACH') : kindAt),
    kind === 'EVENT' ? OF_EVENTS : [],
  )
  const returnType = / RETURNS \w+(?: \([^)]*\))?(?: UNSIGNED| ZEROFILL| (?:CHARSET|COLLATE) \w+)*/
  yield ['text', text.replace(returnType, (type) => joined([type], OF_TYPES)).replace(/(?: ;)+$/, '')]
}

export function outlineOf(definition: Definition, options: OutlineOptions): Outline {
  const { sql_mode: mode = '', ...variables } = definition.variables
  const edit = (sql: string) =>
    new StatementEditor(sql, { hasBackslashEscapes: !mode.includes('NO_BACKSLASH_ESCAPES') }, options.release)
  const imported = edit(definition.sql)
  rewriteStorage(imported, definition.db, new FindingList())
  rewriteDefiner(imported, options.masterUser, new FindingList())
  // MySQL's replication encodes it twice.
  const commentAt = foreignCommentAt(imported, definition)
  if (commentAt !== undefined) imported.replace(commentAt, commentAt, "''")
  // `ALTER EVENT` takes the database's present collation. In the switchovers of earlier releases, it has changed the others too.
  const isCompared = (name: string): boolean =>
    definition.kind !== 'EVENT' || (options.isManaged ? name === 'time_zone' : name !== 'collation_database')
  return new Map([
    ...partsOf(definition, edit(imported.bytes.toString('latin1')), options),
    ...Object.entries(variables)
      .filter(([name]) => isCompared(name))
      .map(([name, value]): [string, string] => [name, value.replace('utf8mb3', 'utf8')]),
    ['sql_mode', supportedModes(mode)],
  ])
}
