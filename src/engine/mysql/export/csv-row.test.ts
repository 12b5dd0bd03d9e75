import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ExportType } from '../../interface/table-reader.ts'
import { PacketReader } from '../wire/messages.ts'
import { CsvRowWriter } from './csv-row.ts'
import { exportType } from './export-types.ts'

/** A value of the text protocol. */
function value(text: string | Buffer | null): Buffer {
  if (text === null) return Buffer.of(0xfb)
  const bytes = Buffer.from(text as string)
  const length = Buffer.alloc(8)
  length.writeUIntLE(bytes.length, 0, 6)
  const head = bytes.length < 0xfb ? length.subarray(0, 1) : Buffer.concat([Buffer.of(0xfe), length])
  return Buffer.concat([head, bytes])
}

const csv = (types: readonly ExportType[], ...values: readonly (string | Buffer | null)[]): string =>
  new CsvRowWriter(types).convert(Buffer.concat(values.map(value))).toString()

describe('a row of MySQL as CSV', () => {
  it('distinguishes NULL, empty texts and the text that stands for NULL', () => {
    assert.equal(csv(['VARCHAR', 'VARCHAR', 'VARCHAR'], null, '', '\\N'), '\\N,"","\\N"\n')
  })

  it('keeps any character', () => {
    const text = 'a "quoted", \r\n""é😀\0'
    assert.equal(csv(['VARCHAR', 'INTEGER'], text, '-5'), `"${text.replaceAll('"', '""')}",-5\n`)
    assert.equal(csv(['VARCHAR'], '"'.repeat(1000)), `"${'"'.repeat(2000)}"\n`)
  })

  it('has bytes as hexadecimal digits', () => {
    assert.equal(csv(['BLOB', 'BLOB', 'BLOB'], Buffer.of(0, 0xff), '', null), '"00ff","",\\N\n')
  })
})

describe('messages of MySQL', () => {
  it('arrive in any pieces, and can be longer than a packet', () => {
    const long = Buffer.alloc(0xff_ff_ff + 5, 'x')
    const packet = (payload: Buffer): Buffer => {
      const header = Buffer.alloc(4)
      header.writeUIntLE(payload.length, 0, 3)
      return Buffer.concat([header, payload])
    }
    const sent = Buffer.concat([
      packet(Buffer.from('a')),
      packet(long.subarray(0, 0xff_ff_ff)),
      packet(long.subarray(0xff_ff_ff)),
      packet(Buffer.from('bc')),
    ])
    for (const size of [65_536, sent.length]) {
      const reader = new PacketReader({ joinsPackets: true })
      const received: Buffer[] = []
      for (let at = 0; at < sent.length; at += size) received.push(...reader.push(sent.subarray(at, at + size)))
      assert.deepEqual(
        received.map(({ length }) => length),
        [1, long.length, 2],
      )
    }
  })
})

describe('types of MySQL in exports', () => {
  const of = (columnType: string, precision = 0, scale = 0): ExportType => {
    const dataType = /^\w+/.exec(columnType)?.[0] ?? ''
    return exportType({ dataType, columnType, precision, scale })
  }

  it('are wide enough for unsigned numbers', () => {
    assert.deepEqual(
      ['tinyint unsigned', 'int', 'int unsigned', 'bigint', 'bigint unsigned'].map((type) => of(type)),
      ['INTEGER', 'INTEGER', 'BIGINT', 'BIGINT', 'DECIMAL(20,0)'],
    )
  })

  it('are texts for decimals that Parquet cannot have', () => {
    assert.deepEqual([of('decimal(38,10)', 38, 10), of('decimal(65,30)', 65, 30)], ['DECIMAL(38,10)', 'VARCHAR'])
  })

  it('distinguish bytes, times and texts', () => {
    const types = ['bit(9)', 'mediumblob', 'multipolygon', 'datetime(6)', 'date', 'time', 'json', 'enum']
    assert.deepEqual(
      types.map((type) => of(type)),
      ['BLOB', 'BLOB', 'BLOB', 'TIMESTAMP', 'VARCHAR', 'VARCHAR', 'VARCHAR', 'VARCHAR'],
    )
  })
})
