import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ENGINES, engineNamed, findEngine, findFamily } from './engines.ts'

describe('engines', () => {
  it('are found by their names in any case, but no others', () => {
    for (const engine of ENGINES) {
      assert.equal(findEngine(engine.name), engine)
      assert.equal(findEngine(engine.shortName), engine)
      assert.equal(findEngine(` ${engine.productName} `), engine)
    }
    assert.throws(() => engineNamed('oracle'), { code: 'UnknownEngine' })
  })

  it('are found by the parameter group families of their versions', () => {
    for (const engine of ENGINES)
      for (const { family } of engine.versions.available()) {
        const found = findFamily(family)
        assert.deepEqual([found?.engine, found?.version.family], [engine, family])
      }
    assert.equal(findFamily('aurora-postgresql9.6'), undefined)
  })
})

describe('PostgreSQL', () => {
  const postgres = engineNamed('postgres')

  it('compares positions as numbers; unknown ones come first', () => {
    const sorted = [null, '0/0', '0/9', '0/10', '0/FFFFFFFF', '1/0', '9/FFFFFFFF', 'A/0']
    for (const [i, a] of sorted.entries())
      for (const [j, b] of sorted.entries())
        assert.equal(postgres.comparePositions(a, b), Math.sign(i - j), `${a} ${b}`)
    for (const text of ['', 'x/1', '0/123456789', '0/1 ']) assert.equal(postgres.comparePositions(text, null), 0, text)
  })

  it('gives clients everything but the password in the URL', () => {
    const connection = { host: 'db.example', port: 5432, user: 'postgres', authorityFile: '/home/a b/ca.crt' }
    const { environment } = postgres.client.command(connection, 'secret')
    assert.equal(environment.PGPASSWORD, 'secret')
    assert.equal(
      postgres.client.url(connection),
      'postgresql://postgres@db.example:5432/postgres?sslmode=verify-full&sslrootcert=%2Fhome%2Fa%20b%2Fca.crt',
    )
  })

  it('has URLs with the password, also with the login where JDBC expects it', () => {
    const connection = { host: 'db.example', port: 5432, user: 'me', password: 'a/b', database: 'c d' }
    assert.equal(postgres.client.url(connection), 'postgresql://me:a%2Fb@db.example:5432/c%20d')
    assert.equal(
      postgres.client.url({ ...connection, hasLoginInQuery: true }),
      'postgresql://db.example:5432/c%20d?user=me&password=a%2Fb',
    )
  })
})
