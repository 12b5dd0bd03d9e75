import { it } from 'node:test'
import { NAMES } from '../../../test/support/fakes/cluster-records.ts'
import { FakeRegion } from '../../../test/support/fakes/fake-region.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { admits, NO_CLIENTS } from '../../gateway/admission.ts'
import { ownerOf } from '../../records/accounts/owner.ts'
import { Network } from '../../records/network/network.ts'
import { DEFAULT_VPC, everythingOut } from '../../records/network/vpc-defaults.ts'
import { EndpointPublisher } from '../reconcile/endpoint-publisher.ts'
import type { PublishedEndpoint } from './endpoint-admission.ts'

it('published endpoints follow security groups, their rules, and PubliclyAccessible', async (context) => {
  await using region = await FakeRegion.start({ writesData: false })
  const { control, store } = region
  region.createCluster('demo', 2)
  await region.settled()
  let latest: readonly PublishedEndpoint[] = []
  const publish = async (all: typeof latest): Promise<void> => {
    latest = all
  }
  const names = { namespace: NAMES, publish, untilKnown: async () => {}, close: async () => {} }
  const publisher = new EndpointPublisher({ control, names })
  context.after(() => publisher.leave())
  await publisher.start()
  /** @param flags one digit each for the endpoints of the writer, the readers, `demo-1` and `demo-2` */
  const admitted = (client: string, flags: string) =>
    until(flags, () => latest.map(({ admission = NO_CLIENTS }) => Number(admits(admission, client))).join('') === flags)
  await admitted('198.51.100.1', '1111')

  const network = new Network({ ...ownerOf(control, store.database, {}), zones: control.zones })
  const group = { id: 'sg-0123456789abcdef0', vpc: DEFAULT_VPC, name: 'own', description: '', rules: [] }
  network.put(group)
  control.modifyCluster('demo', { securityGroups: [group.id] }, true)
  await admitted('10.0.0.1', '0000')
  network.put({ ...group, rules: [{ ...everythingOut('sgr-0'), isEgress: false }] })
  await admitted('10.0.0.1', '1111')
  await admitted('198.51.100.1', '0000')
  control.modifyInstance('demo-1', { publiclyAccessible: true }, true)
  await admitted('198.51.100.1', '1010')
  control.modifyInstance('demo-2', { publiclyAccessible: true }, true)
  await admitted('198.51.100.1', '1111')
})
