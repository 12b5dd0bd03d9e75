/**
 * The file with the IP addresses of hosts that advertise a DNS name. The relay keeps it current, and the other processes of a host
 * read it instead of asking DNS: a failover must not wait for a name server, which may have run on the lost host.
 */
import { lookup } from 'node:dns'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { isIP, type LookupFunction } from 'node:net'
import { join } from 'node:path'

/** IP addresses by DNS name. */
export type KnownAddresses = Readonly<Record<string, string>>

export const knownAddressesFile = (directory: string): string => join(directory, 'addresses.json')

function readAddresses(path: string): KnownAddresses {
  try {
    return { ...JSON.parse(readFileSync(path, 'utf8')) }
  } catch {
    // Every start of the host writes it again, so it needs no fsync.
    return {}
  }
}

/** @param address a DNS name, or an IP address, which is returned @returns undefined if the name has never resolved */
export function knownAddress(path: string, address: string): string | undefined {
  if (isIP(address) !== 0) return address
  const known = readAddresses(path)
  return Object.hasOwn(known, address) ? known[address] : undefined
}

/** Writes nothing if they are unchanged, so that a host can restart with a full disk. */
export function recordAddresses(path: string, changes: KnownAddresses): void {
  const known = readAddresses(path)
  if (Object.entries(changes).every(([name, address]) => known[name] === address)) return
  const temporary = `${path}.${process.pid}`
  writeFileSync(temporary, JSON.stringify({ ...known, ...changes }), { mode: 0o600 })
  renameSync(temporary, path)
}

/** Returns the `lookup` option of sockets. It asks DNS only for names that the file lacks. */
export const knownLookup =
  (path: string): LookupFunction =>
  (name, options, done) => {
    const address = knownAddress(path, name)
    if (address === undefined) return lookup(name, options, done)
    const family = isIP(address)
    process.nextTick(() => (options.all ? done(null, [{ address, family }]) : done(null, address, family)))
  }
