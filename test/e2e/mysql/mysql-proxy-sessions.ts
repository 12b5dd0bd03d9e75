/** Tests of drivers' sessions through the proxy. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { MYSQL_PROXY } from '../../../src/engine/mysql/proxy/proxy-settings.ts'
import type { MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { proxyOf } from '../../support/engines/mysql-s3.ts'
import {
  DRIVER_SESSIONS,
  PIPELINE_CAPABILITIES,
  sendPipeline,
  TRAFFIC_PARAMETERS,
  TRAFFIC_SETUP,
} from '../../support/engines/mysql-traffic.ts'
import { until } from '../../support/harness/waiting.ts'

const CAP_NET_RAW = 1n << 13n
const CLIENT_COMPRESS = 0x20

/** @param instance a running server */
export function testProxySessions(instance: () => MysqlInstance): void {
  describe('sessions through the proxy', () => {
    const proxy = () => ({ host: MYSQL_PROXY.address(instance().address.host), port: instance().address.port })

    before(async () => {
      await instance().engine.configure({ parameters: { ...TRAFFIC_PARAMETERS, ...MYSQL_PROXY.settings } })
      await until('the proxy accepts clients', () => instance().engine.report.proxy === true, 60_000)
      await instance().run(TRAFFIC_SETUP)
    })
    after(() => instance().engine.configure({ parameters: {} }))

    for (const hasTls of [false, true])
      for (const [name, run] of Object.entries(DRIVER_SESSIONS))
        it(`${name}, ${hasTls ? 'with' : 'without'} TLS`, () => run({ ...proxy(), mysql: instance(), hasTls }))

    for (const [name, capabilities] of Object.entries(PIPELINE_CAPABILITIES))
      it(`get the server's own responses to a ${name}`, async () => {
        assert.deepEqual(
          await sendPipeline(proxy(), capabilities),
          await sendPipeline(instance().address, capabilities),
        )
      })

    it('cannot be compressed', async () => {
      const capabilities = PIPELINE_CAPABILITIES['pipeline with EOF']! | CLIENT_COMPRESS
      assert.match(`${await sendPipeline(proxy(), capabilities)}`, /does not support compression/)
    })

    it('are served by a process without the privileges of root', () => {
      const status = readFileSync(`/proc/${proxyOf(process.pid)}/status`, 'utf8')
      const field = (name: string): string => new RegExp(`^${name}:(.*)$`, 'm').exec(status)![1]!.trim()
      for (const name of ['Uid', 'Gid']) assert.doesNotMatch(field(name), /\b0\b/, name)
      const own = /^CapPrm:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]
      for (const name of ['CapPrm', 'CapEff'])
        assert.equal(BigInt(`0x${field(name)}`), BigInt(`0x${own}`) & CAP_NET_RAW, name)
    })
  })
}
