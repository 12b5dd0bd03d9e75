/** Machines and their credentials, for tests of relays without a region. */
import { createHome, type Home, homeAt } from '../../../src/host/home/home.ts'
import { createHostAuthority, createHostKey, issueHostCertificate } from '../../../src/host/peers/host-certificates.ts'
import { type Machine, PEER_PORT } from '../../../src/host/peers/machine.ts'
import { type PeerCredentials, writeCredentials, writeMembership } from '../../../src/host/peers/membership.ts'

export const authority = createHostAuthority()

export const machineAt = (number: number, address: string, port = PEER_PORT): Machine => ({
  name: `host-${number}`,
  zone: 'abc'.charAt((number - 1) % 3),
  address,
  port,
  isManager: number <= 3,
  state: 'active',
})

export function credentialsOf(machine: Machine, signer = authority, nowMs = Date.now()): PeerCredentials {
  const { key, publicKey } = createHostKey()
  const certificate = issueHostCertificate(signer, machine, publicKey, nowMs)
  return { certificate, key, authorityCertificate: signer.certificate }
}

/** Creates the home of a machine, with its membership and credentials. */
export function createMemberHome(root: string, self: Machine, machines: readonly Machine[]): Home {
  const home = homeAt(root)
  createHome(home)
  writeCredentials(home, credentialsOf(self))
  writeMembership(home, { version: 1, self: self.name, machines })
  return home
}
