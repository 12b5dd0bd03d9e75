/**
 * The commands of the control plane, which the region and each account have for the resources that they see. A command changes the
 * desired state in one transaction, and wakes the loop of the cluster (`cluster/reconcile/`), which carries the change out.
 * This class adds custom endpoints and CAs to the commands on clusters and instances.
 */

import {
  type CustomEndpointChange,
  createCustomEndpoint,
  modifyCustomEndpoint,
  type NewCustomEndpoint,
} from '../../cluster/endpoints/custom-endpoints.ts'
import { describeEndpoint } from '../../cluster/resource-descriptions.ts'
import type { CustomEndpoint } from '../../records/clusters/descriptions.ts'
import { AWS_AUTHORITIES } from '../../services/certificates/authority.ts'
import { createKey } from '../../system/crypto/certificates.ts'
import { InstanceCommands } from './instance-commands.ts'
import { pinAuthorities } from './pinned-authorities.ts'

export abstract class ResourceCommands extends InstanceCommands {
  // -------------------------------------------------------------- custom endpoints

  createCustomEndpoint(spec: NewCustomEndpoint): CustomEndpoint {
    this.requireFeature(spec.cluster, 'customEndpoints')
    if (spec.type === 'READER') this.requireFeature(spec.cluster, 'readerEndpoints')
    this.requireCluster(spec.cluster)
    this.checkNotForeign(spec.name, this.store.endpoint(spec.name)?.cluster, 'EndpointExists')
    const record = createCustomEndpoint(this.store, spec, this.newAddress())
    this.shared.loops.wake(spec.cluster)
    void this.shared.loops.configureInstances(spec.cluster)
    return describeEndpoint(record, this.options.names)
  }

  modifyCustomEndpoint(name: string, change: CustomEndpointChange): CustomEndpoint {
    const { cluster, type } = this.findEndpoint(name)
    if (change.type === 'READER' && type !== 'READER') this.requireFeature(cluster, 'readerEndpoints')
    const now = modifyCustomEndpoint(this.store, name, change)
    this.shared.loops.wake(now.cluster)
    return describeEndpoint(now, this.options.names)
  }

  deleteCustomEndpoint(name: string): CustomEndpoint {
    const record = this.findEndpoint(name)
    this.store.removeEndpoint(name)
    this.shared.loops.wake(record.cluster)
    return { ...describeEndpoint(record, this.options.names), status: 'deleting' }
  }

  // -------------------------------------------------------------- certificates

  /** Lets all instances trust what the authorities sign now. */
  async sendAuthorities(): Promise<void> {
    await Promise.all(this.store.clusters().map(({ name }) => this.shared.loops.configureInstances(name)))
  }

  setDefaultAuthority(id: string): void {
    pinAuthorities(this.store, this.authorities, () => true)
    this.authorities.setDefault(id)
  }

  async provideAuthority(id: string): Promise<void> {
    const keyType = AWS_AUTHORITIES.get(id)
    const exists = (): boolean => this.authorities.resolve(id).id === id
    if (keyType === undefined || exists()) return
    const key = await createKey(keyType)
    // Another request may have been faster.
    if (exists()) return
    // Settings may have this name from a deleted authority, or from another region.
    pinAuthorities(this.store, this.authorities, (setting) => setting === id)
    this.authorities.add(key, 1)
    await this.sendAuthorities()
  }
}
