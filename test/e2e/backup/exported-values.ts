/** Values that are easily lost when they are converted, and what an export must contain. */
const bytes = (hex: string): Uint8Array => Uint8Array.from(Buffer.from(hex, 'hex'))

/** By column: its type, the value in SQL, the type in Parquet and the value in Parquet. The table's name is quoted in the same way. */
type Values = Readonly<Record<string, readonly [type: string, sql: string, parquet: string, value: unknown]>>

const TEXT = 'BYTE_ARRAY UTF8'

export const POSTGRES_VALUES: Values = {
  i2: ['smallint', '-32768', 'INT32 INT_16', -32768],
  i8: ['bigint', '-9223372036854775808', 'INT64 INT_64', -(2n ** 63n)],
  f4: ['real', "'NaN'", 'FLOAT', Number.NaN],
  f8: ['double precision', '0.1', 'DOUBLE', 0.1],
  big: ['numeric', '12345678901234567890123456789012345678901234567890.5', TEXT, `${'1234567890'.repeat(5)}.5`],
  yes: ['boolean', 'true', 'BOOLEAN', true],
  nothing: ['text', "''", TEXT, ''],
  null_text: ['text', "'\\N'", TEXT, '\\N'],
  'we"ird, näme': ['text', `E'a\\r\\n\\t"b", \\\\ é😀'`, TEXT, 'a\r\n\t"b", \\ é😀'],
  raw: ['bytea', "'\\x00ff22'", 'BYTE_ARRAY', bytes('00ff22')],
  local: ['timestamp', "'0044-03-15 BC'", TEXT, '0044-03-15 00:00:00 BC'],
  zoned: ['timestamptz', "'2024-02-29 23:59:59.999999+05:30'", TEXT, '2024-02-29 18:29:59.999999+00'],
  list: ['text[]', `ARRAY['a,b', '"', NULL, '']`, TEXT, `{"a,b","\\"",NULL,""}`],
  doc: ['jsonb', `'{"a": [1, null]}'`, TEXT, '{"a": [1, null]}'],
}

export const MYSQL_VALUES: Values = {
  u1: ['tinyint unsigned', '255', 'INT32 INT_32', 255],
  u4: ['int unsigned', '4294967295', 'INT64 INT_64', 4294967295n],
  i8: ['bigint', '-9223372036854775808', 'INT64 INT_64', -(2n ** 63n)],
  u8: ['bigint unsigned', '9007199254740992', 'FIXED_LEN_BYTE_ARRAY DECIMAL', 2 ** 53],
  price: ['decimal(9,2)', '-9999999.99', 'INT32 DECIMAL', -9999999.99],
  big: ['decimal(65,30)', '0.000000000000000000000000000001', TEXT, `0.${'0'.repeat(29)}1`],
  f4: ['float', '16777215', 'DOUBLE', 16777215],
  bits: ['bit(9)', "b'100000001'", 'BYTE_ARRAY', bytes('0101')],
  nothing: ['varchar(9)', "''", TEXT, ''],
  null_text: ['varchar(9)', "'\\\\N'", TEXT, '\\N'],
  'we"ird, näme': ['text', `'a\\r\\n\\t"b", \\\\ é😀'`, TEXT, 'a\r\n\t"b", \\ é😀'],
  raw: ['blob', "x'00ff22'", 'BYTE_ARRAY', bytes('00ff22')],
  zero_day: ['date', "'0000-00-00'", TEXT, '0000-00-00'],
  zero: ['datetime', "'0000-00-00'", 'INT64 TIMESTAMP_MICROS', null],
  local: ['datetime(3)', "'2024-02-29 23:59:59.999'", 'INT64 TIMESTAMP_MICROS', new Date('2024-02-29T23:59:59.999Z')],
  doc: ['json', `'{"a": [1, null]}'`, TEXT, '{"a": [1, null]}'],
}

/** Statements that create the table with two rows: these values, and only NULL. @param quote of names */
export function createValues(table: string, values: Values, quote: '"' | '`'): string {
  const quoted = (name: string): string => quote + name.replaceAll(quote, quote + quote) + quote
  const columns = Object.entries(values).map(([name, [type]]) => `${quoted(name)} ${type} NULL`)
  const row = (value: (sql: string) => string): string =>
    Object.values(values)
      .map(([, sql]) => value(sql))
      .join(', ')
  return `CREATE TABLE ${quoted(table)} (${columns.join(', ')});
    INSERT INTO ${quoted(table)} VALUES (${row((sql) => sql)}), (${row(() => 'NULL')})`
}

export const expectedTable = (values: Values) => ({
  types: Object.fromEntries(Object.entries(values).map(([name, [, , parquet]]) => [name, parquet])),
  rows: [
    Object.fromEntries(Object.entries(values).map(([name, [, , , value]]) => [name, value])),
    Object.fromEntries(Object.keys(values).map((name) => [name, null])),
  ],
})
