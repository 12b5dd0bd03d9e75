/** The real commands of the control plane, on the database and hosts of `cluster-model.ts`. */
import { AWS_SERVICES } from '../../../src/api/aws-services.ts'
import type { Observation } from '../../../src/cluster/decisions/availability.ts'
import type { StartRequests } from '../../../src/cluster/reconcile/start-requests.ts'
import { RegionControl } from '../../../src/control/region-control.ts'
import type { InstanceHosts } from '../../../src/host/interface/host-agent.ts'
import type { BackupStores } from '../../../src/jobs/snapshots/backup-stores.ts'
import type { CertificateAuthorities } from '../../../src/services/certificates/authority.ts'
import { LogStore } from '../../../src/services/logs/log-store.ts'
import type { Volumes } from '../../../src/volume/volumes.ts'
import { NAMES } from '../fakes/cluster-records.ts'
import { MemoryRootKey } from '../fakes/memory-root-key.ts'
import type { ClusterModel } from './cluster-model.ts'

export function modelControl(model: ClusterModel, observe: () => Observation): RegionControl {
  const hosts: Partial<InstanceHosts> = {
    machines: () => model.machines.observed,
    newAddress: () => model.machines.newAddress(),
    seen: () => model.seen,
    onChange: () => {},
    tell: () => {},
  }
  return new RegionControl({
    store: model.store,
    hosts: hosts as InstanceHosts,
    observer: { observe },
    names: NAMES,
    zones: ['a', 'b', 'c'],
    authorities: { list: () => [], resolve: (id: string) => ({ id }) } as unknown as CertificateAuthorities,
    logGroups: new LogStore(':memory:'),
    services: AWS_SERVICES,
    newLogGroups: () => new LogStore(':memory:'),
    rootKey: new MemoryRootKey(),
    // The loops of the control plane do not run, as the model has its own.
    volumes: { newId: () => model.volumes.newId() } as unknown as Volumes,
    startRequests: { certificateUntilMs: () => null } as unknown as StartRequests,
    backups: {} as BackupStores,
    giveKeys: async () => {},
    runExport: () => new Promise(() => {}),
    storage: () => ({ space: null, localFreeBytes: null }),
    onDecision: () => {},
    logError: () => {},
  })
}
