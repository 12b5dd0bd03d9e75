/**
 * Changes to the routing of a host: the rules with which instances see the addresses of clients on other machines
 * (`ipc/dial.ts`), and the route for the host's external range (`gateway/external-range.ts`).
 */
import { readlinkSync } from 'node:fs'
import { rangeAddresses } from '../../gateway/external-range.ts'
import { isDeliveredLocally, LOCAL_TABLE, setLocalRoute, setSourceRule } from '../../system/network/routing.ts'
import type { HostSetting } from './host-changes.ts'

export const CLIENT_RULES = 'client-rules'
export const EXTERNAL_ROUTE = 'external-route'

/** The values of both settings. */
export const PRESENT = 'present'
const MISSING = 'missing'

/** The number of the relay's port, by which administrators recognise it. */
const TABLE = 7400
/** The addresses of instances and load balancers, and those of MySQL's proxies. */
const SERVER_RANGES = ['127.20.0.0/16', '127.84.0.0/16']
/** Stands for any client in questions to the kernel. It is reserved for documentation, and nothing is sent to it. */
export const SOME_CLIENT = '203.0.113.254'

export const CLIENT_RULE_COMMANDS = [
  `ip route add local default dev lo table ${TABLE}`,
  ...SERVER_RANGES.map((range) => `ip rule add from ${range} table ${TABLE}`),
]

export const externalRouteCommand = (range: string): string => `ip route add local ${range} dev lo`

export const hasClientRules = (): boolean =>
  SERVER_RANGES.every((range) => isDeliveredLocally(range.replace('0/16', '2'), SOME_CLIENT))

export function hasExternalRoute(range: string): boolean {
  const all = rangeAddresses(range)
  return [all[0], all.at(-1)].every((address = '') => isDeliveredLocally('0.0.0.0', address))
}

/** Network namespaces may share the list of changes, but each has its own routing. */
const ownNetwork = (): string => readlinkSync('/proc/self/ns/net')

/** The target of a change. @param range only for `EXTERNAL_ROUTE` */
export const routingTarget = (range = ''): string => `${ownNetwork()} ${range}`.trim()

function routingSetting(
  isPresent: (range: string) => boolean,
  set: (range: string, isWanted: boolean) => void,
  describe: (range: string) => string,
): HostSetting {
  const rangeOf = (target: string): string => target.split(' ')[1] ?? ''
  return {
    read: (target) => {
      if (target !== routingTarget(rangeOf(target))) return undefined
      return isPresent(rangeOf(target)) ? PRESENT : MISSING
    },
    write: (target, value) => set(rangeOf(target), value === PRESENT),
    describe: (target) => describe(rangeOf(target)),
  }
}

function setClientRules(isWanted: boolean): void {
  // Another program may have removed only a part.
  for (const range of SERVER_RANGES) setSourceRule(range, TABLE, false)
  if (isWanted) for (const range of SERVER_RANGES) setSourceRule(range, TABLE, true)
  setLocalRoute('0.0.0.0/0', TABLE, isWanted)
}

export const clientRules = routingSetting(
  hasClientRules,
  (_, isWanted) => setClientRules(isWanted),
  () => `routing table ${TABLE} and its rules: instances see the addresses of clients on other machines`,
)

export const externalRoute = routingSetting(
  hasExternalRoute,
  (range, isWanted) => setLocalRoute(range, LOCAL_TABLE, isWanted),
  (range) => `a local route: this host has the addresses of ${range}`,
)
