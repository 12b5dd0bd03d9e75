/**
 * Aurora's parameters for the character sets of connections. The server has no options for them, so each start sets their global
 * values. A client's handshake replaces them for its session, unless the server does not know the collation that it names.
 */
import type { ParameterDefinition } from '../../interface/parameter-definition.ts'
import { CHARACTER_SET, COLLATION } from './character-set.ts'

type Parameters = Readonly<Record<string, string>>

/** Two views of one variable: setting either also changes the other. */
export const [CONNECTION_CHARACTER_SET, CONNECTION_COLLATION] = [
  'character_set_connection',
  'collation_connection',
] as const

/** Setting a character set resets its collation, and the reverse. */
export const PAIRS = [
  [CHARACTER_SET, COLLATION],
  [CONNECTION_CHARACTER_SET, CONNECTION_COLLATION],
] as const

/** The character sets in which the server can parse statements. All series have them. */
const PARSABLE =
  `armscii8 ascii big5 binary cp1250 cp1251 cp1256 cp1257 cp850 cp852 cp866 cp932 dec8 eucjpms euckr gb18030 gb2312 gbk
  geostd8 greek hebrew hp8 keybcs2 koi8r koi8u latin1 latin2 latin5 latin7 macce macroman sjis swe7 tis620 ujis utf8 utf8mb3
  utf8mb4`.split(/\s+/)

const definition = (name: string, description: string, values: readonly string[] | null): ParameterDefinition => ({
  name,
  description,
  dataType: 'string',
  allowedValues: values?.join() ?? null,
  defaultValue: null,
  applyType: 'dynamic',
  fixed: null,
  source: 'engine-default',
  level: 'cluster',
  sameOnAllInstances: false,
  isAuroraOnly: false,
  valueProblem: (value) => (/^[a-z]\w*$/i.test(value) ? undefined : 'it must be a name such as utf8mb4 or utf8mb4_bin'),
})

export const CONNECTION_PARAMETERS: readonly ParameterDefinition[] = [
  definition('character_set_client', 'The character set of statements.', PARSABLE),
  definition(CONNECTION_CHARACTER_SET, 'The character set of literals.', PARSABLE),
  definition('character_set_database', 'The character set of sessions without a default database.', PARSABLE),
  definition('character_set_results', 'The character set of results and error messages.', PARSABLE),
  definition(CONNECTION_COLLATION, 'The collation of literals.', null),
]

export const hasOption = (name: string): boolean => !CONNECTION_PARAMETERS.some((each) => each.name === name)

/** Returns the parameters that an option file can have. */
export const withOptions = (parameters: Parameters): Parameters =>
  Object.fromEntries(Object.entries(parameters).filter(([name]) => hasOption(name)))
