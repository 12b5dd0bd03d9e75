/** Random tables, files and options for comparing `aws_s3.table_import_from_s3` with COPY. Pure. */

export const IMPORT_TYPES = `
CREATE DOMAIN country AS varchar(2);
CREATE DOMAIN known_country AS country NOT NULL DEFAULT 'DE' CHECK (VALUE <> 'XX');
CREATE DOMAIN flags AS bit(3);
CREATE DOMAIN minutes AS interval minute;
CREATE DOMAIN countries AS country[];
CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE TYPE place AS (code country, size numeric(3, 1));
CREATE TYPE country_range AS RANGE (subtype = country)`

/** Types that the catalog lists without a modifier are added to these. */
export const MODIFIED_TYPES = [
  ...['varchar(2)', 'char(2)', 'char', 'bit(3)', 'bit', 'varbit(3)', 'numeric(3,1)', 'numeric(2)', 'time(0)'],
  ...['timetz(1)', 'timestamp(0)', 'timestamptz(2)', 'interval minute', 'interval year', 'interval hour to minute'],
  ...['interval day to second(1)', 'interval minute to second', 'varchar(2)[]', 'bit(3)[]', 'interval minute[]'],
]

/** Each is valid for some types, too long or ambiguous for others, and invalid for the rest. */
export const IMPORT_VALUES = [
  ...['AUT', 'AT', 'AT  ', 'XX', 'ok', 't', '', ' 7 ', '90', '1', '101', '1010', '-12.35', '1e40', 'NaN', 'é€', 'ü'],
  ...['1:30', '12:00:00.567+02', '2024-02-29 23:59:59.995', '08:00:2b:01:02:03', '10.1.2.3/8', '0/16B3748', '\\x00ff'],
  ...['a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '{"a": 1.0,  "a": 2}', '$.a', '<a/>', 'a "b", c', 'two\nlines', 'a\\b'],
  ...['{AUT}', '{AT,NULL}', '{90}', '{101}', '{1010}', '{}', '(AUT,1)', '(AT,1.25)', '(1,2)', '[1,5)', '[AT,AUT]'],
  ...['empty', '((0,0),(1,1))', '<(0,0),1>', '1 2', '10:20:', 'pg_class', 'int4', '+(int4,int4)', '||/'],
  ...['pg_catalog', 'postgres', 'simple', '"C"', 'postgres=r/postgres', 'pi()', 'pi', 'n'.repeat(70)],
]

export interface ImportCase {
  /** Statements that create the table `target`. */
  readonly setUp: string
  readonly columns: string
  readonly options: string
  readonly content: Buffer
}

const quoted = (value: string): string => `"${value.replaceAll('"', '""')}"`
const escaped = (value: string, delimiter: string): string =>
  value.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replaceAll(delimiter, `\\${delimiter}`)

export const csvCase = (type: string, values: readonly string[]): ImportCase => ({
  setUp: `CREATE TABLE target (v ${type})`,
  columns: '',
  options: '(format csv)',
  content: Buffer.from(values.map((value) => `${quoted(value)}\n`).join('')),
})

const CONSTRAINTS = ['', '', '', '', 'NOT NULL', "CHECK (NAME::text <> '1')"]
const [NULL, DEFAULT] = [Symbol('null'), Symbol('default')]

/** @param accepted the values that each type accepts @param major the version of PostgreSQL */
export function randomCase(
  random: () => number,
  accepted: ReadonlyMap<string, readonly string[]>,
  major: number,
): ImportCase {
  const pick = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)] as T
  const oneIn = (count: number): boolean => random() * count < 1
  const columns = ['a', '"B, c"', 'line']
    .slice(0, pick([1, 2, 3]))
    .map((name) => ({ name, type: pick([...accepted.keys()]) }))
  const definitions = columns.map(({ name, type }) => {
    const [first] = accepted.get(type) ?? []
    const fallback = first !== undefined && type !== 'regrole' && oneIn(2) ? `DEFAULT '${first}'` : ''
    return `${name} ${type} ${fallback} ${pick(CONSTRAINTS).replace('NAME', name)}`
  })
  const hasList = oneIn(2)
  const listed = hasList ? columns.toReversed() : columns
  const isCsv = !oneIn(3)
  const delimiter = pick([isCsv ? ',' : '\t', ';', '|'])
  const nullText = pick([isCsv ? '' : '\\N', 'nil'])
  const encoding = pick(['UTF8', 'UTF8', 'LATIN1', 'WIN1252'])
  const header = pick([undefined, undefined, 'true', ...(major >= 15 ? ['match'] : [])])
  const hasDefault = major >= 16 && oneIn(3)
  const skips = major >= 17 && oneIn(4)
  const options = [
    ...[`format ${isCsv ? 'csv' : 'text'}`, `delimiter '${delimiter}'`, `null '${nullText}'`, `encoding '${encoding}'`],
    ...(header === undefined ? [] : [`header ${header}`]),
    ...(hasDefault ? ["default 'dflt'"] : []),
    ...(isCsv && oneIn(4)
      ? [`${pick(['force_null', 'force_not_null'])} ${major >= 17 && oneIn(2) ? '*' : '(a)'}`]
      : []),
    ...(skips ? [major >= 18 && oneIn(2) ? 'on_error ignore, reject_limit 1' : 'on_error ignore'] : []),
  ]
  const field = (value: string | symbol): string => {
    if (typeof value === 'symbol') return value === NULL ? nullText : 'dflt'
    return isCsv ? quoted(value) : escaped(value, delimiter)
  }
  const fieldOf = ({ type }: { readonly type: string }): string => {
    if (oneIn(10)) return field(hasDefault ? pick([NULL, DEFAULT, DEFAULT]) : NULL)
    const valid = accepted.get(type) ?? []
    return field(pick(valid.length === 0 || oneIn(12) ? IMPORT_VALUES : valid))
  }
  const lines = [
    ...(header === undefined ? [] : [listed.map(({ name }) => field(name.replaceAll('"', ''))).join(delimiter)]),
    ...Array.from({ length: pick([skips ? 3 : 0, 1, 2, 4]) }, () => listed.map(fieldOf).join(delimiter)),
    // With ON_ERROR, COPY skips a line with too few columns if one of them is invalid. An import refuses it.
    ...(oneIn(12) && !skips ? [pick(['', delimiter.repeat(4), '"open'])] : []),
  ]
  // COPY of PostgreSQL 18 uses up a value of a sequence for each row that it skips.
  const unlisted = skips ? 'DEFAULT 7' : 'GENERATED ALWAYS AS IDENTITY'
  const lineEnd = pick(['\n', '\n', '\r\n', '\r'])
  const text = `${oneIn(20) && !skips ? '\uFEFF' : ''}${lines.join(lineEnd)}${oneIn(4) ? '' : lineEnd}`
  return {
    setUp: `CREATE TABLE target (${definitions.join(', ')}${hasList ? `, id int ${unlisted}` : ''})`,
    columns: hasList ? listed.map(({ name }) => name).join(', ') : '',
    options: `(${options.join(', ')})`,
    content: Buffer.from(text, (encoding === 'UTF8') !== oneIn(15) ? 'utf8' : 'latin1'),
  }
}

const example = (setUp: string, columns: string, options: string, content: string | Buffer): ImportCase => ({
  ...{ setUp: setUp.startsWith('(') ? `CREATE TABLE target ${setUp}` : setUp, columns, options },
  content: Buffer.from(content),
})
const binary = (...values: readonly Buffer[]): Buffer => {
  const row = (value: Buffer) => [Buffer.from([0, 1, 0, 0, 0, value.length]), value]
  return Buffer.concat([
    Buffer.from('PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0', 'latin1'),
    ...values.flatMap(row),
    Buffer.from([255, 255]),
  ])
}
const trigger = (when: string, body: string): string => `CREATE TABLE target (a int);
  CREATE FUNCTION act() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN ${body} END$$;
  CREATE TRIGGER act ${when} EXECUTE FUNCTION act()`
const [TWO, GENERATED] = ['(a text, b text)', '(a int, b int GENERATED ALWAYS AS (a * 2) STORED)']

/** Options, column lists and kinds of tables that the random cases lack. */
export const IMPORT_EXAMPLES: readonly ImportCase[] = [
  example('(a country)', '', '(format binary)', binary(Buffer.from('AT'))),
  example('(a country)', '', 'binary', binary(Buffer.from('AT'), Buffer.from('AUT'))),
  example('(a int2 CHECK (a > 0))', '', '(format binary)', binary(Buffer.from([0, 1]), Buffer.from([255, 0]))),
  example(TWO, '', "WITH DELIMITER AS ';' NULL AS 'x' CSV HEADER QUOTE AS '''' FORCE NOT NULL a, b", "h\nx;'y;'\n"),
  example(TWO, '', "csv force null b escape '\\'", '"\\"",""\n'),
  example(TWO, '', `(FORMAT "csv", "header" 1, DELIMITER E'\\t', NULL $$a$b$$, QUOTE E'\\'')`, "h\n'x'\ta$b\n"),
  example(TWO, '', "(header 'off', freeze false, encoding sjis)", Buffer.from([0x83, 0x5c, 9, 0x61, 10])),
  example(TWO, '', "(format csv) WHERE a <> 'where' AND target.b IS NULL;", 'where,\nx,\ny,z\n'),
  example(TWO, '', '', 'a\tb\n\\.\nc\td\n'),
  example(TWO, '', '(format csv, format csv)', ''),
  example(TWO, '', '(format xml)', ''),
  example(TWO, '', "(filename 'x')", ''),
  example(TWO, '', "(delimiter 'ab')", ''),
  example(TWO, '', "(quote '\"')", ''),
  example(TWO, '', '(format csv, force_quote *)', ''),
  example(TWO, '', "(on_error stop, log_verbosity 'default')", 'a\tb\n'),
  example(TWO, 'a', '(format csv, force_null (b))', ''),
  example(TWO, 'a, A', '', ''),
  example(TWO, 'c', '', ''),
  example(GENERATED, '', '', '1\n'),
  example(GENERATED, 'a, b', '', '1\t2\n'),
  example('(a int GENERATED ALWAYS AS IDENTITY, b known_country)', '', "(default '-')", '-\t-\n7\tAT\n'),
  example('(a int PRIMARY KEY, b text)', '', 'csv', '1,"two\nlines"\n2,\n1,\n3,\n'),
  example('(a int PRIMARY KEY, b int REFERENCES target)', '', 'csv', '1,2\n2,1\n'),
  example('(a int PRIMARY KEY, b int REFERENCES target)', '', 'csv', '1,3\n2,1\n'),
  example('(a int) PARTITION BY LIST (a); CREATE TABLE one PARTITION OF target FOR VALUES IN (1)', '', '', '1\n2\n'),
  example('CREATE TEMPORARY TABLE target (a minutes)', '', '', '90\n'),
  example(
    trigger('BEFORE INSERT ON target FOR EACH ROW', 'RETURN CASE WHEN NEW.a > 1 THEN NEW END;'),
    '',
    '',
    '1\n2\n',
  ),
  example(trigger('BEFORE INSERT ON target FOR EACH ROW', "ASSERT NEW.a = 1, '100%'; RETURN NEW;"), '', '', '1\n2\n'),
  example(trigger('AFTER INSERT ON target', 'UPDATE target SET a = a + 1; RETURN NULL;'), '', '', '1\n2\n'),
]
