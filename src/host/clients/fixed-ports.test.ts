import assert from 'node:assert/strict'
import { it } from 'node:test'
import { NAMES } from '../../../test/support/fakes/cluster-records.ts'
import { clientHosts } from '../../../test/support/region/client-hosts.ts'
import { NO_CLIENTS } from '../../gateway/admission.ts'

it('a fixed port continues after a restart of the agent, but not of the host', async (context) => {
  const [host] = clientHosts(context).hosts
  const admission = { ranges: ['10.0.0.0/8'], isPrivate: true }
  const fixedPorts = [{ port: 5441, bind: 'localhost', healthPort: null, isStopped: false }] as const
  const dnsName = `demo-1.${NAMES.hash}.${NAMES.region}.${NAMES.domain}`
  const endpoint = { dnsName, type: 'instance', port: 5432, addresses: ['127.20.0.3'], balancer: null } as const
  await host.request('publishEndpoints', {
    ...{ namespace: NAMES, places: null },
    ...{ endpoints: [{ ...endpoint, admission: 0, fixedPorts }], admissions: [admission] },
  })
  const listener = { name: 'port 5441', listen: { address: '127.0.0.1', port: 5441 } }
  await host.restart()
  assert.deepEqual(host.balanced, [{ ...listener, members: [{ address: '127.20.0.3', port: 5432 }], admission }])
  // It may have missed changes of security groups, or the removal of the port.
  await host.restart(true)
  assert.deepEqual(host.balanced, [{ ...listener, members: [], admission: NO_CLIENTS }])
})
