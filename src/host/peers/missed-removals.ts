/**
 * The removals that a host has missed while it was down. It asks the other relays before its own relay and etcd start, because
 * these would accept a removed host until the active manager has sent the membership.
 */
import { text as readText } from 'node:stream/consumers'
import { integer, list, parseJson, record, text } from '../../system/text/json-fields.ts'
import type { Home } from '../home/home.ts'
import type { Machine } from './machine.ts'
import { type Membership, readCredentials, readMembership, readRemovedHosts, writeMembership } from './membership.ts'
import { connectToPeer } from './peer-connection.ts'

/** A lost host delays the start of another one by this time. */
const ANSWER_MS_MAX = 2000

/** Returns a relay's response for the target `removals`. */
export const describeRemovals = (home: Pick<Home, 'peers'>): string =>
  JSON.stringify({ version: readMembership(home)?.version ?? 0, removed: readRemovedHosts(home) })

/** @returns none unless the machine has a later membership than `version` */
async function askRemovals(home: Pick<Home, 'peers'>, machine: Machine, version: number): Promise<readonly string[]> {
  const signal = AbortSignal.timeout(ANSWER_MS_MAX)
  const socket = await connectToPeer(readCredentials(home), machine, 'removals', { signal })
  signal.addEventListener('abort', () => socket.destroy(signal.reason))
  const response = record(parseJson(await readText(socket), 'the response'), 'the response')
  return integer(response.version, 'version') > version ? list(response.removed, 'removed', text) : []
}

/** Removes the machines from the stored membership that other hosts know as removed, which may include this one. @returns the result */
export async function learnRemovals(home: Pick<Home, 'peers'>, membership: Membership): Promise<Membership> {
  const { version, self, machines } = membership
  const others = machines.filter(({ name }) => name !== self)
  // A host that is down, or runs an earlier version, has nothing to add.
  const responses = await Promise.all(others.map((each) => askRemovals(home, each, version).catch(() => [])))
  const removed = responses.flat()
  if (removed.length === 0) return membership
  const updated = { version, self, machines: machines.filter(({ name }) => !removed.includes(name)) }
  writeMembership(home, updated, removed)
  return updated
}
