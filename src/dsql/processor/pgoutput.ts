/** Collects prepared transactions from the messages of PostgreSQL's plugin `pgoutput`, in version 3 of its protocol. */
import { FieldReader } from '../../engine/postgres/wire/fields.ts'
import type { DecodedChange, DecodedTable, DecodedTransaction } from '../interface/catalog-hooks.ts'
import { DsqlError } from '../interface/dsql-error.ts'
import type { CommitLimits, TextRow } from '../interface/transaction.ts'
import { MARK_PREFIX } from './commit-schema.ts'

/** A prepared transaction, or the reason why it cannot be committed. */
export type Decoded = DecodedTransaction | DsqlError

/** Bounds the memory for one transaction, whose old rows do not count towards its limit of bytes. */
export const DECODED_BYTES_MAX = 128 * 2 ** 20
const BYTEA_OID = 17
/** The two positions and the time, and the transaction id, that precede the name in a Begin Prepare message. */
const BEFORE_NAME_BYTES = 28

interface Collected {
  readonly id: string
  readonly changes: DecodedChange[]
  readonly messages: { readonly prefix: string; readonly content: string }[]
  decodedBytes: number
  changedBytes: number
  refusal?: DsqlError
}

function readTable(reader: FieldReader): DecodedTable {
  const [oid, schema, name] = [reader.oid(), reader.text(), reader.text()]
  const columns = Array.from({ length: reader.skip(1).uint16() }, () => {
    const column = { name: reader.skip(1).text(), typeOid: reader.oid() }
    reader.skip(4)
    return column
  })
  return { oid, schema, name, columns }
}

/** @param before the old row, which has the TOASTed values that an update has not changed */
const readRow = (reader: FieldReader, before?: TextRow): TextRow =>
  Array.from({ length: reader.uint16() }, (_, column) => {
    const kind = reader.letter()
    const value = kind === 't' ? reader.value() : kind === 'n' ? null : before?.[column]
    if (value === undefined) throw new DsqlError('Broken', `decoding has sent a value of the kind "${kind}"`)
    return value
  })

function changedBytesOf({ table, before, after = [] }: DecodedChange): number {
  let bytes = 0
  for (const [column, value] of after.entries()) {
    if (value === null || value === before?.[column]) continue
    bytes += table.columns[column]?.typeOid === BYTEA_OID ? value.length / 2 - 1 : Buffer.byteLength(value)
  }
  return bytes
}

export class PgoutputReader {
  readonly #limits: CommitLimits
  readonly #onPrepared: (id: string, decoded: Decoded) => void
  readonly #tables = new Map<number, DecodedTable>()
  #open: Collected | undefined

  constructor(limits: CommitLimits, onPrepared: (id: string, decoded: Decoded) => void) {
    this.#limits = limits
    this.#onPrepared = onPrepared
  }

  /** @throws DsqlError `Broken` when a transaction has changed rows without being prepared */
  push(message: Buffer): void {
    const reader = new FieldReader(message, 0)
    const type = reader.letter()
    const open = this.#open
    if (type === 'R') {
      const table = readTable(reader)
      this.#tables.set(table.oid, table)
    } else if (type === 'b') {
      const id = reader.skip(BEFORE_NAME_BYTES).text()
      this.#open = { id, changes: [], messages: [], decodedBytes: 0, changedBytes: 0 }
    } else if (open === undefined) {
      if ('IUDT'.includes(type))
        throw new DsqlError('Broken', 'a transaction has committed on this processor without the journal')
    } else if (type === 'P') {
      this.#open = undefined
      this.#onPrepared(open.id, open.refusal ?? { changes: open.changes, messages: open.messages })
    } else if (open.refusal === undefined) {
      open.decodedBytes += message.length
      const refusal =
        open.decodedBytes > DECODED_BYTES_MAX
          ? new DsqlError('TooManyBytes', `the old and new rows have more than ${DECODED_BYTES_MAX} bytes`)
          : this.#collect(open, type, reader)
      if (refusal !== undefined) this.#open = { ...open, changes: [], messages: [], refusal }
    }
  }

  #collect(open: Collected, type: string, reader: FieldReader): DsqlError | undefined {
    if (type === 'T') return new DsqlError('Unsupported', 'TRUNCATE is not supported')
    if (type === 'M') {
      const [prefix, content] = [reader.skip(9).text(), reader.value() ?? '']
      if (prefix !== MARK_PREFIX) open.messages.push({ prefix, content })
    }
    if (!'IUD'.includes(type)) return undefined
    const table = this.#tables.get(reader.oid())
    if (table === undefined) throw new DsqlError('Broken', 'decoding has sent a row of an unknown table')
    if (reader.letter() !== (type === 'I' ? 'N' : 'O'))
      return new DsqlError('Unsupported', 'rows cannot be changed in the transaction that creates their table')
    const row = readRow(reader)
    let change: DecodedChange = type === 'I' ? { table, after: row } : { table, before: row }
    if (type === 'U') change = { table, before: row, after: readRow(reader.skip(1), row) }
    open.changedBytes += changedBytesOf(change)
    const { rowsMax, bytesMax } = this.#limits
    if (open.changes.push(change) > rowsMax)
      return new DsqlError('TooManyRows', `the transaction changes more than ${rowsMax} rows`)
    if (open.changedBytes > bytesMax)
      return new DsqlError('TooManyBytes', `the transaction writes more than ${bytesMax} bytes`)
    return undefined
  }
}
