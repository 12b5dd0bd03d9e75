// e2e: always
/** A trial start must report parameters with which the engine cannot start, and leave nothing behind. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { withTrialStarts } from '../../../src/engine/postgres/parameter-trials/trial-start.ts'
import { installed, PostgresInstance } from '../../support/engines/postgres-instance.ts'

for (const version of ['14', '18']) {
  it(`a trial start of PostgreSQL ${version} reports parameters with which it cannot start`, async () => {
    const instance = await PostgresInstance.empty('trial', await installed(version))
    const folder = join(instance.folder, 'try')
    try {
      await withTrialStarts({ ...instance.place, folder }, instance.configuration, async (start) => {
        const libraries = 'auto_explain, passwordcheck, pg_prewarm, pg_stat_statements'
        assert.equal(
          await start({ shared_preload_libraries: libraries, session_preload_libraries: libraries }),
          undefined,
        )
        for (const [parameters, reason] of [
          [{ shared_buffers: '16384' }, /^it needs \d+ MiB of shared memory, but the instance has 128 MiB of memory$/],
          [{ min_dynamic_shared_memory: '2000000' }, /^could not map anonymous shared memory/],
          [{ max_connections: '10', superuser_reserved_connections: '10' }, /must be less than "?max_connections/],
          [{ timezone: 'Nowhere' }, /^invalid value for parameter "TimeZone": "Nowhere"/],
          [{ shared_preload_libraries: version === '14' ? 'pg_overexplain' : 'auto_explain', work_mem: '1' }, /./],
        ] as const)
          assert.match((await start(parameters)) ?? 'it started', reason, JSON.stringify(parameters))
      })
      assert.equal(existsSync(folder), false)
    } finally {
      await instance.remove()
    }
  })
}
