// e2e: if-time
/** `borealis proxy` and `--write-forwarding`. What a command reports must work as soon as it has returned. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { describe, it } from 'node:test'
import { SPLIT_TAG } from '../../../src/records/proxies/proxy-tags.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { proxyUrl, queryUrl } from '../../support/pool/proxy-urls.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

const ROLE_QUERIES = {
  // A split endpoint runs `pg_is_in_recovery` and `@@read_only` on the writer.
  postgres: `SELECT CASE WHEN aurora_db_instance_identifier() = 'shop-2' THEN 'reader' ELSE 'writer' END`,
  mysql: `SELECT IF(@@aurora_server_id = 'shop-2', 'reader', 'writer')`,
}

for (const [engine, roleQuery] of Object.entries(ROLE_QUERIES))
  describe(`the commands for the pools of ${engine}`, () => {
    let home: RegionHome
    withSharedRegion(async (shared) => {
      home = shared
      const output = await succeeds(
        home,
        'cluster',
        'create',
        'shop',
        '--engine',
        engine,
        '--readers',
        '1',
        '--write-forwarding',
      )
      assert.equal(output.includes('set a consistency level'), engine === 'mysql', output)
    })

    async function fails(message: RegExp, ...args: readonly string[]): Promise<void> {
      const { status, output } = await home.borealis(...args)
      assert.notEqual(status, 0, output)
      assert.match(output, message)
    }

    it('turn write forwarding on and off', async () => {
      const status = async () =>
        JSON.parse(await succeeds(home, 'cluster', 'describe', 'shop')).LocalWriteForwardingStatus
      assert.equal(await status(), 'enabled')
      await succeeds(home, 'cluster', 'modify', 'shop', '--no-write-forwarding')
      assert.equal(await status(), 'disabled')
      await succeeds(home, 'cluster', 'modify', 'shop', '--write-forwarding')
      assert.equal(await status(), 'enabled')
    })

    it('create a proxy with three endpoints', async () => {
      await succeeds(home, 'proxy', 'create', 'shop')
      const urls = await Promise.all([
        proxyUrl(home, 'shop'),
        proxyUrl(home, 'shop', '--read-only'),
        proxyUrl(home, 'shop', '--split'),
      ])
      assert.deepEqual(await Promise.all(urls.map((url) => queryUrl(url, roleQuery))), ['writer', 'reader', 'reader'])
      await assert.rejects(queryUrl(urls[1], 'CREATE SCHEMA written'), /read.only/i)
      await queryUrl(urls[2], 'CREATE SCHEMA written')
      assert.match(await succeeds(home, 'proxy', 'list'), /^shop +shop +available/m)
      const { DBProxies: [proxy] = [] } = await home.api((rds) => rds.describeDBProxies({ DBProxyName: 'shop' }))
      assert.deepEqual([proxy?.Status, proxy?.RequireTLS], ['available', true])
    })

    it('leave nothing behind when a step is refused', async () => {
      await fails(/already exists/, 'proxy', 'create', 'shop')
      await home.api((rds) => rds.modifyDBProxy({ DBProxyName: 'shop', NewDBProxyName: 'front' }))
      await fails(/endpoint shop-read-only already exists/, 'proxy', 'create', 'shop')
      await fails(/there is no proxy shop/, 'proxy', 'url', 'shop')
      assert.equal(await queryUrl(await proxyUrl(home, 'front'), roleQuery), 'writer')
    })

    it('follow the tag of an endpoint', async () => {
      const url = await proxyUrl(home, 'front', '--split')
      await home.api(async (rds) => {
        const endpoint = async () =>
          (await rds.describeDBProxyEndpoints({ DBProxyEndpointName: 'shop-split' })).DBProxyEndpoints?.[0]
        await rds.removeTagsFromResource({
          ResourceName: (await endpoint())?.DBProxyEndpointArn,
          TagKeys: [SPLIT_TAG.Key],
        })
        await until('it is modified', async () => (await endpoint())?.Status === 'available', 60_000)
      })
      assert.equal(await queryUrl(url, roleQuery), 'writer')
      await fails(/has no split endpoint/, 'proxy', 'url', 'front', '--split')
    })

    it('delete the proxy, which ends its process', async () => {
      const [{ pid } = assert.fail()] =
        (await home.status()).pools?.find(({ proxy }) => proxy === 'front')?.processes ?? []
      await succeeds(home, 'proxy', 'delete', 'front')
      await until('it has exited', () => !existsSync(`/proc/${pid}`), 60_000)
      assert.doesNotMatch(await succeeds(home, 'proxy', 'list'), /front/)
    })
  })
