import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { after, before, describe, it, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { createSecureContext } from 'node:tls'
import { startApi, type TestApi } from '../../../test/support/api/api-server.ts'
import { metricsAccessOf } from '../../api/metrics-access.ts'
import { homeAt } from '../../host/home/home.ts'
import type { HostAgent, HostEvent } from '../../host/interface/host-agent.ts'
import { connectLocally } from '../../ipc/local-stream.ts'
import { createAuthority, issueServer } from '../../system/crypto/certificates.ts'
import { measureOwnHost } from '../status/own-host-figures.ts'
import { forwardApi, type OwnRequests } from './api-forwarder.ts'
import { type HostScrapeSources, HostScrapes } from './host-scrapes.ts'
import { StoredMetricsAccess } from './stored-metrics-access.ts'

const REGION_SERIES = /^# TYPE borealis_cluster_info /m
const WRITER = { phase: 'running', report: { role: 'writer', state: 'available', storage: 'waiting' } }
const STATE = { event: 'state', instances: [WRITER, { ...WRITER, phase: 'gone' }], zones: [] } as unknown as HostEvent

const agentWith = (...events: HostEvent[]) =>
  ({
    subscribe(listener) {
      for (const event of events) listener(event)
      return () => {}
    },
  }) as HostAgent
const noManager = () => Promise.reject(new Error('none is elected'))

describe('/metrics on a host', () => {
  const validity = { nowMs: Date.now(), days: 1 }
  const authority = createAuthority('test', validity)
  const { key, certificate } = issueServer(authority, ['localhost'], validity)
  const secureContext = () => createSecureContext({ key, cert: certificate })
  let folder: string
  let api: TestApi
  const connectToApi = async () => connectLocally(join(folder, 'api.sock'))
  const measure = (...events: HostEvent[]) =>
    measureOwnHost({ ...homeAt(folder), region: folder }, 'host-2', agentWith(...events))

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-scrapes-'))
    api = await startApi({}, { socket: join(folder, 'api.sock'), secureContext })
  })
  after(async () => {
    await api[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true })
  })

  async function startHost(t: TestContext, sources: Partial<HostScrapeSources> = {}, own: Partial<OwnRequests> = {}) {
    const scrapes = new HostScrapes({
      reachManager: async () => ({ stream: await connectToApi(), isLocal: false }),
      measure: () => measure(STATE),
      access: () => undefined,
      ...sources,
    })
    const serveMetrics: OwnRequests['serveMetrics'] = async (client) => scrapes.serve(client)
    const forwarder = await forwardApi({ host: '127.0.0.1', port: 0 }, connectToApi, { serveMetrics, ...own })
    t.after(() => forwarder.close())
    const port = Number(forwarder.address.split(':')[1])
    const get = async (path = '/metrics', headers = {}) => {
      const response = await fetch(`http://${forwarder.address}${path}`, { headers })
      return { status: response.status, body: await response.text() }
    }
    const getSecurely = (path: string) =>
      new Promise<string>((resolve, reject) => {
        const tls = { ca: authority.certificate, servername: 'localhost', agent: false }
        request({ host: '127.0.0.1', port, path, ...tls }, (response) => resolve(text(response)))
          .on('error', reject)
          .end()
      })
    return { port, get, getSecurely }
  }

  it("has the region's series by default, and with scope=local only beside the manager", async (t) => {
    const standby = await startHost(t)
    const active = await startHost(t, { reachManager: async () => ({ stream: await connectToApi(), isLocal: true }) })
    const { body } = await standby.get()
    assert.match(body, REGION_SERIES)
    assert.match(body, /^borealis_host_instances\{host="host-2",role="writer",state="available"\} 1$/m)
    assert.match(body, /^borealis_host_instances_waiting\{host="host-2",role="writer"\} 1$/m)
    const local = await standby.get('/metrics?scope=local')
    assert.doesNotMatch(local.body, REGION_SERIES)
    assert.match(local.body, /_manager_reachable\{host="host-2"\} 1\n.*_manager_active\{host="host-2"\} 0$/ms)
    assert.match((await active.get('/metrics?scope=local')).body, /cluster_info.*_manager_active\{host="host-2"\} 1$/ms)
    assert.equal((await standby.get('/metrics?scope=other')).status, 400)
  })

  it('responds within the timeout of a scraper while the manager hangs', async (t) => {
    const stream = new PassThrough({ transform: (_chunk, _encoding, done) => done() })
    const reachManager = async () => ({ stream, isLocal: true })
    const host = await startHost(t, { reachManager, access: () => ({ digests: null }) })
    const { body } = await host.get('/metrics', { 'x-prometheus-scrape-timeout-seconds': '0.05' })
    assert.match(body, /^borealis_host_manager_reachable\{host="host-2"\} 0$/m)
    assert.ok(stream.destroyed)
  })

  it('reports no processes while the agent does not respond', async (t) => {
    const { body } = await (await startHost(t, { measure: () => measure(STATE, { event: 'silent' }) })).get()
    assert.match(body, /^borealis_host_agent_up\{host="host-2"\} 0$/m)
    assert.doesNotMatch(body, /^borealis_host_instances/m)
  })

  it('recognises a request that arrives in pieces', async (t) => {
    const client = connect({ host: '127.0.0.1', port: (await startHost(t)).port, noDelay: true })
    for (const piece of ['GE', 'T /metrics', ' HTTP/1.1\r\nhost: x\r\n\r\n']) {
      client.write(piece)
      await pause(10)
    }
    assert.match(await text(client), /^borealis_host_info/m)
  })

  it("serves HTTPS itself with the operator's certificate, and otherwise leaves it to the manager", async (t) => {
    const [own, forwarding] = [await startHost(t, {}, { secureContext }), await startHost(t)]
    assert.match(await own.getSecurely('/metrics?scope=local'), /^borealis_host_info/m)
    assert.match(await own.getSecurely('/?Action=DescribeDBClusters'), /MissingAuthenticationToken/)
    assert.match(await forwarding.getSecurely('/metrics'), REGION_SERIES)
    assert.match(await forwarding.getSecurely('/metrics?scope=local'), /set BOREALIS_API_CERTIFICATE/)
  })

  it('needs the same key with and without a manager, once there are several accounts', async (t) => {
    api.plane.accounts.create('shop', Date.now())
    const { accessKeyId, secretAccessKey } = api.credentials
    const basic = (secret: string) => ({ authorization: `Basic ${btoa(`${accessKeyId}:${secret}`)}` })
    const stored = new AbortController()
    const following = new StoredMetricsAccess({ peers: folder }).follow(async () => {
      setImmediate(() => stored.abort())
      return metricsAccessOf(api.plane.accounts)
    }, stored.signal)
    await following
    const file = join(folder, 'metrics-access.json')
    assert.ok(!readFileSync(file, 'utf8').includes(secretAccessKey))
    const access = () => new StoredMetricsAccess({ peers: folder }).current
    const alone = await startHost(t, { reachManager: noManager, access })
    // The manager's decision counts, not an outdated copy.
    const connected = await startHost(t, { access: () => ({ digests: null }) })
    for (const host of [alone, connected]) {
      const responses = [{}, basic('wrong'), basic(secretAccessKey)].map((headers) => host.get('/metrics', headers))
      assert.deepEqual(
        (await Promise.all(responses)).map(({ status }) => status),
        [401, 401, 200],
      )
    }
    for (const damaged of ['', '{}', '{"digests":["ab"]}']) {
      writeFileSync(file, damaged)
      assert.equal((await alone.get('/metrics', basic(secretAccessKey))).status, 503)
    }
  })
})
