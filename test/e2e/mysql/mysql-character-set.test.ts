// e2e: if-time
/** The default character set, and the parameters that change it. That of conda-forge's builds is utf8mb3. */
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { engineNamed } from '../../../src/engine/engines.ts'
import { UTF8MB4_FILE } from '../../../src/engine/mysql/files/data-directory.ts'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { assertConnectionValues, CONNECTION_VALUES } from './mysql-connection-parameters.ts'

const skip = findCondaClient() === undefined && 'micromamba is not installed'

/** Successive parameters, and the server's collation with them. */
const CHANGES = [
  [{ collation_server: 'utf8mb4_unicode_ci' }, 'utf8mb4_unicode_ci'],
  [{ character_set_server: 'latin1' }, 'latin1_swedish_ci'],
  [{ collation_server: 'utf8mb3_bin' }, 'utf8mb3_bin'],
  [{ character_set_server: 'utf8' }, 'utf8mb3_general_ci'],
  [{ collation_server: 'utf8_unicode_ci' }, 'utf8mb3_unicode_ci'],
  [{}, 'utf8mb4_0900_ai_ci'],
] as const

for (const series of ['8.0', '8.4', '9.7'])
  describe(`the character set of MySQL ${series}`, { skip }, () => {
    let server: MysqlInstance
    const collation = () => server.run('SELECT @@collation_server')
    before(async () => {
      server = await MysqlInstance.running({}, series)
    })
    after(() => server.remove())

    it('stores characters of four bytes in a new cluster', async () => {
      await server.run('CREATE DATABASE shop; CREATE TABLE shop.notes (note text)')
      const statements = "SET NAMES utf8mb4; INSERT INTO shop.notes VALUES ('🌌'); SELECT note FROM shop.notes"
      assert.equal(await server.run(statements), '🌌')
    })

    it('follows the parameters, at once and after a restart', async () => {
      for (const [parameters, expected] of CHANGES) {
        await server.engine.configure({ parameters })
        assert.equal(await collation(), expected)
        await server.restartAs({ parameters })
        assert.equal(await collation(), expected)
      }
    })

    it('returns for connections when their parameters are reset', async () => {
      await server.restartAs({ parameters: { character_set_server: 'latin1' } })
      await server.engine.configure({ parameters: CONNECTION_VALUES })
      await assertConnectionValues((statements) => server.run(statements))
      await server.engine.configure({ parameters: {} })
      for (const name of Object.keys(CONNECTION_VALUES))
        assert.match(await server.run(`SELECT @@GLOBAL.${name}`), /^utf8mb4/, name)
    })

    it('is left out alone if it contradicts its collation, like an unknown time zone', async () => {
      const refused = () => server.engine.report.refusedParameters?.map(({ name }) => name)
      const valid = { collation_server: 'utf8mb4_bin', collation_connection: 'utf8mb4_bin', connect_timeout: '50' }
      const invalid = { character_set_server: 'utf8', character_set_connection: 'latin1', time_zone: 'Mars/Olympus' }
      for (const [name, value] of Object.entries(invalid)) {
        await server.restartAs({ parameters: { ...valid, [name]: value } })
        assert.equal(await server.run('SELECT @@collation_server, @@connect_timeout'), 'utf8mb4_bin\t50')
        assert.deepEqual(refused(), [name])
        await server.engine.configure({ parameters: valid })
        assert.deepEqual(refused(), [])
      }
      await server.restartAs({ parameters: {} })
    })

    it('is checked when a parameter names it', async () => {
      const check = (name: string, value: string) =>
        engineNamed('mysql').parameters.findInvalidValue(engineHome, series, new Map([[name, value]]))
      for (const [name, known, unknown] of [
        ['character_set_server', 'utf8', 'klingon'],
        ['character_set_filesystem', 'utf8', 'klingon'],
        ['collation_server', 'utf8_bin', 'latin1_klingon_ci'],
        ['collation_connection', 'utf8_general_ci', 'klingon_ci'],
        ['lc_time_names', 'de_DE', 'klingon'],
      ] as const)
        assert.deepEqual([await check(name, known), (await check(name, unknown))?.name], [undefined, name])
    })

    if (series === '9.7') return
    it('stays as it was in a cluster of an earlier release, until a parameter changes it', async () => {
      await rm(join(server.data, UTF8MB4_FILE))
      await server.restartAs({})
      assert.equal(await collation(), 'utf8mb3_general_ci')
      await server.engine.configure({ parameters: { character_set_server: 'utf8mb4' } })
      assert.equal(await collation(), 'utf8mb4_0900_ai_ci')
      await server.restartAs({ parameters: { collation_server: 'utf8mb4_bin' } })
      assert.equal(await collation(), 'utf8mb4_bin')
    })
  })
