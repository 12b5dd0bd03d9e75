/** The API's address on a host of a region with several: `/metrics` is served here, and the rest by the active manager. */
import type { Home } from '../../host/home/home.ts'
import type { HostAgent } from '../../host/interface/host-agent.ts'
import { apiAddress } from '../../region/api/api-address.ts'
import { operatorCertificate } from '../../region/api/api-certificate.ts'
import { type ApiForwarder, forwardApi } from '../../region/api/api-forwarder.ts'
import type { HostScrapes } from '../../region/api/host-scrapes.ts'
import { StoredMetricsAccess } from '../../region/api/stored-metrics-access.ts'
import type { ManagerConnection } from '../../region/hosts/manager-connection.ts'
import { measureOwnHost } from '../../region/status/own-host-figures.ts'

/** @throws UserError when the address cannot be used */
export async function serveHostApi(
  home: Home,
  self: string,
  agent: HostAgent,
  managers: ManagerConnection,
): Promise<ApiForwarder> {
  const access = new StoredMetricsAccess(home)
  // Prometheus's library is loaded at the first request.
  let scrapes: Promise<HostScrapes> | undefined
  const load = async (): Promise<HostScrapes> =>
    new (await import('../../region/api/host-scrapes.ts')).HostScrapes({
      reachManager: () => managers.reach('api'),
      measure: () => measureOwnHost(home, self, agent),
      access: () => access.current,
    })
  const forwarder = await forwardApi(apiAddress(), () => managers.connect('api'), {
    secureContext: operatorCertificate(),
    serveMetrics: async (client) => {
      scrapes ??= load()
      ;(await scrapes).serve(client)
    },
  })
  const closed = new AbortController()
  void access.follow(() => managers.askOnce('metricsAccess', {}), closed.signal)
  return {
    address: forwarder.address,
    close() {
      closed.abort()
      forwarder.close()
    },
  }
}
