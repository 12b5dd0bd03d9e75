/** Random DDL, with each statement and clause of the dialect. A statement need not fit the schema. */
import type { Random } from '../../../../sim/random.ts'
import type { Column, Schema, Table } from './schema.ts'
import { COPIED_VALUES, FAMILIES, familyOf, inputText, literal } from './values.ts'

/** The objects that random statements use and never drop. */
export const SETUP = [
  'CREATE ROLE worker',
  'GRANT worker TO admin',
  'GRANT ALL ON SCHEMA public TO worker',
  'ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO worker',
  'CREATE SEQUENCE counter CACHE 65536',
  `CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'`,
  `CREATE VIEW other_types AS SELECT ${Object.keys(COPIED_VALUES).map((type) => `NULL::${type} AS of_${type}`)}`,
]

/** Few tables, so that each gets a history of rows and changes. */
export const TABLES_MAX = 8
const STORAGES = ['PLAIN', 'PLAIN', 'EXTERNAL', 'EXTENDED', 'MAIN', 'DEFAULT']
const VARIABLE_LENGTH = ['numeric', 'text', 'varchar', 'bpchar', 'bytea', 'json', 'jsonb']
/** Names that generated code may stumble over. */
const ODD_NAMES = ['"loop"', '"new"', 'applied', 'printed', 'source', 'image', '"a ""b"" %s"', `"ü'$$"`, '"select"']
const DEFERRALS = ['', '', '', ' DEFERRABLE', ' DEFERRABLE INITIALLY DEFERRED']
const ACTIONS = ['CASCADE', 'SET NULL', 'SET DEFAULT', 'RESTRICT', 'NO ACTION']

type Typed = Pick<Column, 'name' | 'baseType'>

export class Definitions {
  readonly #random: Random
  #count = 0
  /** The table that got the last trigger. */
  #triggered = 'missing'
  /** The kinds of statements that remain in this round, so that a short run has them all. */
  #round: number[] = []

  constructor(random: Random) {
    this.#random = random
  }

  next(schema: Schema): string {
    const random = this.#random
    if (schema.tables.length < TABLES_MAX) return this.#createTable(schema)
    const table = random.pick(schema.tables)
    const kinds = [...this.#tableChanges(schema, table), ...this.#otherChanges(schema, table)]
    if (this.#round.length === 0) this.#round = random.shuffled([...kinds.keys()])
    return kinds[this.#round.pop()!]!()
  }

  #name(prefix: string): string {
    return `${prefix}${++this.#count}`
  }

  #maybe(chance: number, text: string): string {
    return this.#random.chance(chance) ? text : ''
  }

  #some(columns: readonly Typed[]): string {
    const count = this.#random.pick([1, 1, 2, 3])
    return [...new Set(Array.from({ length: count }, () => this.#random.pick(columns).name))].join(', ')
  }

  #derived({ name, baseType }: Typed): readonly [expression: string, type: string] {
    const [expression, type] = this.#random.pick(familyOf(baseType)?.derived ?? [['# IS NULL', 'boolean'] as const])
    return [expression.replaceAll('#', () => name), type]
  }

  #condition(column: Typed): string {
    return this.#random.chance(0.5)
      ? `(${this.#derived(column)[0]}) IS NOT NULL OR ${column.name} IS NULL`
      : `${column.name} IS DISTINCT FROM ${literal(inputText(this.#random, column.baseType))}`
  }

  #type({ domains }: Schema): { readonly name: string; readonly baseType: string } {
    const random = this.#random
    if (domains.length > 0 && random.chance(0.15)) return random.pick(domains)
    const family = random.chance(0.2) ? familyOf('text')! : random.pick(FAMILIES)
    const name = random.pick(family.declarations)
    return { name, baseType: name === 'name' ? name : family.names[0]! }
  }

  #column(schema: Schema, name: string): Typed & { readonly sql: string } {
    const { name: type, baseType } = this.#type(schema)
    const storage = `${this.#maybe(0.5, ` STORAGE ${this.#random.pick(STORAGES)}`)}${this.#maybe(0.2, ` COMPRESSION ${this.#random.pick(['pglz', 'pglz', 'default', 'lz4'])}`)}`
    return { name, baseType, sql: `${name} ${type}${VARIABLE_LENGTH.includes(baseType) ? storage : ''}` }
  }

  #reference({ tables }: Schema): string {
    const random = this.#random
    const actions = `ON UPDATE ${random.pick(ACTIONS)} ON DELETE ${random.pick(ACTIONS)}`
    return `REFERENCES ${random.pick(tables).name} (id) ${actions}${random.pick(DEFERRALS)}`
  }

  #createTable(schema: Schema): string {
    const random = this.#random
    const head = `CREATE TABLE public.${this.#name('t')}`
    if (schema.tables.length > 0 && random.chance(0.1))
      return `${head} (LIKE ${random.pick(schema.tables).name} INCLUDING ${random.pick(['ALL', 'STORAGE', 'INDEXES'])})`
    const names = Array.from({ length: random.between(1, 5) }, () =>
      random.chance(0.2) ? random.pick(ODD_NAMES) : this.#name('c'),
    )
    const columns = [...new Set(names)].map((name) => this.#column(schema, name))
    const parts = columns.map(({ sql, baseType }) => {
      const initial = ` DEFAULT ${literal(inputText(random, baseType))}`
      return `${sql}${this.#maybe(0.05, ' NOT NULL')}${this.#maybe(0.15, initial)}`
    })
    const identity = `bigint GENERATED ${random.pick(['ALWAYS', 'BY DEFAULT'])} AS IDENTITY (CACHE ${random.pick([1, 65_536])})`
    const [expression, type] = this.#derived(random.pick(columns))
    const included = this.#maybe(0.3, ` INCLUDE (${this.#some(columns)})`)
    const key = `PRIMARY KEY (${random.chance(0.7) ? 'id' : this.#some(columns)})`
    parts.push(
      `id ${random.chance(0.3) ? identity : 'int'}`,
      this.#maybe(0.35, `derived ${type} GENERATED ALWAYS AS (${expression}) STORED`),
      this.#maybe(0.7, `${key}${included}${random.pick(DEFERRALS)}`),
      this.#maybe(0.15, `UNIQUE ${this.#maybe(0.3, 'NULLS NOT DISTINCT')} (${this.#some(columns)})`),
      this.#maybe(0.3, `CHECK (${this.#condition(random.pick(columns))})`),
      schema.tables.length > 0 ? this.#maybe(0.3, `parent int ${this.#reference(schema)}`) : '',
      this.#maybe(0.07, 'LIKE public.other_types'),
    )
    return `${head} (${parts.filter((part) => part !== '').join(', ')})`
  }

  #createIndex({ name }: Table, column: () => Typed): string {
    const random = this.#random
    const key = (): string =>
      `${random.chance(0.3) ? `(${this.#derived(column())[0]})` : column().name}${random.pick(['', '', ' DESC', ' NULLS FIRST'])}`
    return [
      `CREATE ${this.#maybe(0.2, 'UNIQUE')} INDEX ASYNC ${this.#maybe(0.5, this.#name('i'))} ON ${name}`,
      `${this.#maybe(0.1, 'USING btree')} (${key()}${this.#maybe(0.3, `, ${key()}`)})`,
      this.#maybe(0.3, `INCLUDE (${column().name})`),
      this.#maybe(0.2, `WHERE ${this.#condition(column())}`),
    ].join(' ')
  }

  #tableChanges(schema: Schema, table: Table): (() => string)[] {
    const random = this.#random
    const oneOf = (names: readonly string[]): string => (names.length > 0 ? random.pick(names) : 'missing')
    const column = (): Typed =>
      table.columns.length > 0 ? random.pick(table.columns) : { name: 'missing', baseType: 'int4' }
    /** Alters a column for which the action makes sense, in whichever table has one. */
    const alterColumn = (fits: (column: Column) => boolean, action: string) => (): string => {
      const found = schema.tables.flatMap(({ name, columns }) =>
        columns.filter(fits).map((each) => `${name} ALTER ${each.name}`),
      )
      return `ALTER TABLE ${found.length > 0 ? random.pick(found) : 'missing ALTER missing'} ${action}`
    }
    const withConstraint = (pattern: RegExp, verb: string): string => {
      const found = schema.tables.flatMap(({ name, constraints }) =>
        constraints.filter((each) => pattern.test(each)).map((each) => `${name} ${verb} CONSTRAINT ${each}`),
      )
      return found.length > 0 ? random.pick(found) : `missing ${verb} CONSTRAINT missing`
    }
    const alter = (action: () => string) => (): string => `ALTER TABLE ${table.name} ${action()}`
    const constraint = (): string => oneOf(table.constraints)
    const setStorage = alterColumn(
      ({ baseType }) => VARIABLE_LENGTH.includes(baseType),
      `SET STORAGE ${random.pick(STORAGES)}`,
    )
    const often = [() => `DROP TABLE ${table.name} CASCADE`, () => this.#createIndex(table, column), setStorage]
    return [
      ...[often, often, often, often, often].flat(),
      alter(() => `ADD ${this.#column(schema, this.#name('c')).sql}`),
      alter(() => `DROP ${column().name} CASCADE`),
      alter(() => `RENAME ${column().name} TO ${random.pick([...ODD_NAMES, this.#name('c')])}`),
      alter(() => `RENAME TO ${this.#name('t')}`),
      alter(() => `RENAME CONSTRAINT ${constraint()} TO ${this.#name('k')}`),
      alter(() => `SET SCHEMA ${random.pick(['public', 's0', 's1'])}`),
      alter(() => `OWNER TO ${random.pick(['admin', 'worker'])}`),
      alter(() => `ALTER ${column().name} ${random.pick(['DROP DEFAULT', 'SET DEFAULT NULL'])}`),
      alter(() => `ALTER ${column().name} DROP NOT NULL`),
      alterColumn(({ isGenerated, isIdentity }) => isGenerated && !isIdentity, 'DROP EXPRESSION'),
      alterColumn(({ isIdentity }) => isIdentity, random.pick(['SET GENERATED ALWAYS', 'RESTART 500'])),
      alterColumn(({ isIdentity }) => isIdentity, 'DROP IDENTITY'),
      alter(() => `ADD CHECK (${this.#condition(column())}) NOT VALID`),
      alter(() => `ADD FOREIGN KEY (id) ${this.#reference(schema)} NOT VALID`),
      alter(() => `ADD UNIQUE USING INDEX ${oneOf(table.indexes).replace(/^\w+\./, '')}`),
      alter(() => `DROP CONSTRAINT ${constraint()} CASCADE`),
      () => `ALTER TABLE ${withConstraint(/_fkey$/, 'ALTER')} DEFERRABLE`,
      ...[alter(() => 'ENABLE TRIGGER USER'), alter(() => 'DISABLE TRIGGER USER')],
      ...['ENABLE', 'DISABLE'].map((verb) => () => `ALTER TABLE ${this.#triggered} ${verb} TRIGGER pass`),
      () => `ALTER TABLE ASYNC ${withConstraint(/_(check|fkey)\d*$/, 'VALIDATE')}`,
      () => `DROP INDEX ${oneOf(table.indexes)}`,
      () => `CREATE STATISTICS IF NOT EXISTS public.stats ON (${this.#derived(column())[0]}) FROM ${table.name}`,
    ]
  }

  #otherChanges(schema: Schema, { name: table }: Table): (() => string)[] {
    const random = this.#random
    const domain = (): string => (schema.domains.length > 0 ? random.pick(schema.domains).name : 'missing')
    const createDomain = (): string => {
      const { name, baseType } = this.#type(schema)
      const check = this.#maybe(0.4, `CHECK (${this.#condition({ name: 'VALUE', baseType })})`)
      return `CREATE DOMAIN public.${this.#name('d')} AS ${name} ${this.#maybe(0.3, 'NOT NULL')} ${check}`
    }
    const either =
      (...statements: string[]) =>
      (): string =>
        random.pick(statements)
    return [
      createDomain,
      createDomain,
      () => `ALTER DOMAIN ${domain()} ${random.pick(['DROP NOT NULL', 'DROP DEFAULT'])}`,
      () => `ALTER DOMAIN ${domain()} ${random.pick([`RENAME TO ${this.#name('d')}`, 'SET SCHEMA s0'])}`,
      () => `ALTER DOMAIN ${domain()} OWNER TO worker`,
      () => `DROP DOMAIN ${domain()} CASCADE`,
      either('CREATE SCHEMA IF NOT EXISTS s0'),
      either('ALTER SCHEMA s0 RENAME TO s1', 'DROP SCHEMA s1 CASCADE'),
      () => {
        this.#triggered = table
        return `CREATE OR REPLACE TRIGGER pass BEFORE INSERT OR UPDATE ON ${table} FOR EACH ROW EXECUTE FUNCTION public.pass()`
      },
      either(`CREATE VIEW public.${this.#name('v')} AS SELECT * FROM ${table}`),
      either('CREATE SEQUENCE IF NOT EXISTS public.spare CACHE 1 CYCLE MAXVALUE 9'),
      either('ALTER SEQUENCE public.counter RESTART', 'ALTER SEQUENCE public.counter INCREMENT 3'),
      either(`CREATE OR REPLACE FUNCTION public.one() RETURNS int RETURN 1`),
      either(`ALTER FUNCTION public.pass() SET TimeZone = 'Asia/Tokyo'`),
      either('ALTER STATISTICS IF EXISTS public.stats SET STATISTICS 10'),
      either(`ANALYZE ${table}`),
      either(`COMMENT ON TABLE ${table} IS 'it''s ü'`),
      either(`GRANT ALL ON ${table} TO PUBLIC`, `REVOKE ALL ON ${table} FROM PUBLIC`),
      either('CREATE ROLE visitor'),
      either('ALTER ROLE worker CONNECTION LIMIT 5'),
      either(`ALTER ROLE worker SET DateStyle = 'German'`),
      either('DROP ROLE IF EXISTS visitor'),
      either('GRANT worker TO admin WITH SET TRUE'),
      either('ALTER DEFAULT PRIVILEGES GRANT ALL ON SEQUENCES TO worker'),
    ]
  }
}
