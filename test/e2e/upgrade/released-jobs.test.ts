// e2e: always
/** The imports, deployments, proxies and notifications that a release has begun must continue (`test/support/released-homes`). */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { proxyUrl, queryUrl } from '../../support/pool/proxy-urls.ts'
import { releasesOf } from '../../support/released-homes/archive.ts'
import { untilAvailable } from '../../support/released-homes/clusters.ts'
import {
  ENGINES,
  type JobsSite,
  jobsProblem,
  jobsSite,
  query,
  unpackRunningJobs,
} from '../../support/released-homes/running-jobs.ts'

const skip = await jobsProblem()
const insert = (v: number) => `INSERT INTO d.ledger (v) VALUES (${v})`
const SUM = 'SELECT sum(v) FROM d.ledger'
const PATIENCE_MS = 120_000

for (const release of releasesOf('running-jobs'))
  describe(`a home of ${release}`, { skip }, () => {
    let site: JobsSite
    before(async () => {
      site = await jobsSite()
      await unpackRunningJobs(release, site)
      await site.home.up()
      for (const { name } of (await site.home.status()).clusters) await untilAvailable(site.home, name)
    })
    after(() => site?.disposeAsync())

    for (const engine of ENGINES) {
      it(`catches up with its ${engine} source, rejects writes until then, and finishes the import`, async () => {
        const [{ home, sources }, name] = [site, `${engine}-import` as const]
        await sources[engine].query(insert(4))
        await until('it has all rows', async () => (await query(home, name, SUM)) === '7', PATIENCE_MS)
        await assert.rejects(
          query(home, name, 'START TRANSACTION READ WRITE; DELETE FROM d.ledger; COMMIT'),
          /read.only/,
        )
        assert.match(await succeeds(home, 'import', 'finish', name), /all equal/)
        assert.equal(await query(home, name, `${insert(8)}; ${SUM}`), '15')
      })

      it(`switches its ${engine} deployment over, together with the DB proxy`, async () => {
        const [{ home }, name] = [site, `${engine}-shop` as const]
        const url = await proxyUrl(home, name)
        await queryUrl(url, insert(2))
        await succeeds(home, 'blue-green', 'switchover', name)
        await queryUrl(url, insert(4))
        assert.equal(await query(home, name, SUM), '7')
        await until('blue follows', async () => (await query(home, `${name}-old1`, SUM)) === '7', PATIENCE_MS)
      })
    }

    it('delivers its waiting message, and new events', async () => {
      const texts = () => site.receiver.accepted('/team').map(({ Message = '' }) => Message)
      await until('a switchover is reported', () => texts().some((text) => /switchover/i.test(text)))
      assert.equal(texts()[0], 'undelivered')
    })
  })
