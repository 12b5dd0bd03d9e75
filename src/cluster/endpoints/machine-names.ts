import { hostname, networkInterfaces } from 'node:os'

/**
 * Names and addresses of this machine, at which `borealis up --listen` and fixed ports accept connections. Some clients check
 * `localhost` when they connect to an address.
 */
export const machineNames = (): string[] => [
  'localhost',
  hostname(),
  ...Object.values(networkInterfaces()).flatMap((all = []) =>
    all.filter(({ scopeid = 0 }) => scopeid === 0).map(({ address }) => address),
  ),
]
