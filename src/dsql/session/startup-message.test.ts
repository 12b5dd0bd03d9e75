import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeStartup, PROTOCOL_VERSION } from '../../engine/postgres/wire/handshake.ts'
import { int32, message } from '../../engine/postgres/wire/messages.ts'
import { parseStartup, type Startup } from './startup-message.ts'

function read(fields: Readonly<Record<string, string>>, version = PROTOCOL_VERSION): Startup {
  const all = { user: 'admin', database: 'postgres', ...fields }
  return parseStartup(encodeStartup(Object.entries(all), version).subarray(4))
}

describe('the StartupMessage', () => {
  it('has parameters as fields and in three forms of options', () => {
    const options = '-c search_path=a,\\ b -cDateStyle=ISO  --extra-float-digits=3 -c timezone=UTC'
    assert.deepEqual(Object.fromEntries(read({ options, TimeZone: 'CET' }).parameters), {
      search_path: 'a, b',
      datestyle: 'ISO',
      extra_float_digits: '3',
      timezone: 'CET',
    })
  })

  it('is refused with anything that a session cannot set', () => {
    const refused = [
      ...[{ replication: 'database' }, { client_encoding: 'GBK' }, { default_transaction_read_only: 'off' }],
      ...['-c standard_conforming_strings=off', '--lock-timeout=0', '-P', '-c'].map((options) => ({ options })),
    ]
    for (const fields of refused) assert.throws(() => read(fields), { code: '0A000' }, JSON.stringify(fields))
    assert.throws(() => read({}, 2 << 16), { code: '0A000' })
    assert.throws(() => read({ database: 'template1' }), { code: '3D000' })
    assert.throws(() => read({ user: '' }), { code: '28000' })
  })

  it('is answered with version 3.0 if it asks for more', () => {
    assert.equal(read({}).negotiation, undefined)
    const expected = message('v', int32(PROTOCOL_VERSION), int32(1), '_pq_.x')
    assert.deepEqual(read({ '_pq_.x': '1' }, PROTOCOL_VERSION + 2).negotiation, expected)
  })
})
