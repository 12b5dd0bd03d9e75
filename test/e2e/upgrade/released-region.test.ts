// e2e: if-time
/** `region restore` from the backup store of each release that saves its records (`test/support/released-homes`). */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { SNS } from '@aws-sdk/client-sns'
import { succeeds } from '../../support/global/paired-regions.ts'
import { proxyUrl, queryUrl } from '../../support/pool/proxy-urls.ts'
import { releasesOf, unpack } from '../../support/released-homes/archive.ts'
import { clientConfig } from '../../support/released-homes/home-and-store.ts'
import { ENGINES, jobsProblem, jobsSite, query } from '../../support/released-homes/running-jobs.ts'

const skip = await jobsProblem()

for (const release of releasesOf('running-jobs'))
  it(`the store of ${release} restores its region, with DB proxies and subscriptions`, { skip }, async () => {
    await using site = await jobsSite()
    const { home, store } = site
    using lost = mkdtempDisposableSync(join(tmpdir(), 'borealis-lost-'))
    unpack('running-jobs', release, { borealis: lost.path, backups: store })
    const key = join(lost.path, 'region/root.key')
    await succeeds(home, 'region', 'restore', '--from', store, '--key-file', key, '--memory-mib', '256')
    for (const engine of ENGINES) {
      assert.equal(await queryUrl(await proxyUrl(home, `${engine}-shop`), 'SELECT sum(v) FROM d.ledger'), '1')
      // The import does not continue, so its cluster accepts writes.
      assert.equal(await query(home, `${engine}-import`, 'UPDATE d.ledger SET v = v + 2; SELECT v FROM d.ledger'), '3')
    }
    const { Subscriptions = [] } = await new SNS(await clientConfig(home)).listSubscriptions({})
    assert.deepEqual(
      Subscriptions.map(({ Endpoint }) => Endpoint),
      [`${site.receiver.url}/team`],
    )
  })
