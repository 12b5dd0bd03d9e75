/** Runs the controller of a Helm release (`kubernetes/controller.ts`) for a region. */
import { applyListedCluster } from '../../control/listed-clusters.ts'
import { authorityHash } from '../../host/peers/host-certificates.ts'
import { PEER_PORT } from '../../host/peers/machine.ts'
import { readCredentials, readMembership } from '../../host/peers/membership.ts'
import type { ControlledRegion } from '../../kubernetes/controlled-region.ts'
import { Controller } from '../../kubernetes/controller.ts'
import type { Release } from '../../kubernetes/release.ts'
import { machineList } from '../../records/machines/machine-records.ts'
import { messageOf } from '../../system/user-error.ts'
import { ask } from '../commands/control-socket.ts'
import { removePort, setPortRecord } from '../commands/port-handlers.ts'
import type { Region } from '../region.ts'

function controlled(region: Region, say: (line: string) => void): ControlledRegion {
  const { home, store, control, machines } = region
  return {
    store,
    name: control.region,
    hosts: () => {
      const list = machineList(store.database)
      const isWorking = (name: string) =>
        !machines.isSilent(name) && !list?.machines.some((each) => each.name === name && each.stage === 'joining')
      const authority = readMembership(home) && authorityHash(readCredentials(home).authorityCertificate)
      const working = machines.list().filter(({ name }) => isWorking(name)).length
      return { authority: authority ?? '', machines: machines.list(), working, joined: list?.joined ?? 1 }
    },
    authorities: () => region.authority.certificate,
    startProblem: ({ writer }) => {
      const instance = store.instance(writer ?? '')
      return instance && (instance.failure ?? control.failingStep(instance)?.message)
    },
    hasAvailableInstance: ({ name }) => store.instancesOf(name).some((each) => control.isAvailable(each)),
    prepareForHosts: async (address) => {
      if (readMembership(home) === undefined)
        return ask(home, 'convert', { address, port: PEER_PORT }).then(() => false)
      // This takes as long as the data needs to be copied.
      if (region.storageNodes.copies === 1)
        region.changeCopies(6).catch((error: unknown) => region.stopped.aborted || say(`copies: ${messageOf(error)}`))
      return true
    },
    invite: () => ask(home, 'invite', {}),
    setPort: async (record) => void (await setPortRecord(region, record)),
    removePort: async (port) => void (await removePort(region, port)),
    apply: (listed, defaultReaders) => applyListedCluster(control, listed, defaultReaders),
  }
}

/** Call it when the region serves commands. It ends with the region. */
export const runController = (release: Release, region: Region, say: (line: string) => void): Promise<void> =>
  new Controller(release, controlled(region, say), say).run(region.stopped)
