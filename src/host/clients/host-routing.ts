/**
 * Keeps the routing that clients on other machines need on this host (`machine/local-routes.ts`), as far as this process has the
 * right. Network managers remove rules that they do not know, so it is checked regularly.
 */
import { networkInterfaces } from 'node:os'
import { configuredExternalRange } from '../../gateway/external-range.ts'
import { isLocalClient } from '../../ipc/dial.ts'
import { socketFrom } from '../../ipc/tcp-options.ts'
import { includesAddress } from '../../system/network/address-ranges.ts'
import { SystemError } from '../../system/system-error.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import type { Home } from '../home/home.ts'
import { openHostChanges } from '../machine/host-change-kinds.ts'
import {
  CLIENT_RULE_COMMANDS,
  CLIENT_RULES,
  EXTERNAL_ROUTE,
  externalRouteCommand,
  hasClientRules,
  hasExternalRoute,
  PRESENT,
  routingTarget,
  SOME_CLIENT,
} from '../machine/local-routes.ts'
import { ipAddressOf, ownIpAddress } from '../peers/host-addresses.ts'
import { readMembership } from '../peers/membership.ts'

const CHECK_MS = 5000

/** `BOREALIS_ROUTING` @throws UserError */
function mayChangeRouting(): boolean {
  const value = process.env.BOREALIS_ROUTING
  if (value && value !== 'none') throw new UserError(`BOREALIS_ROUTING=${value}: it must be none, or not be set`)
  return !value
}

/** Checks the settings of this host. A range that others use would cut it off from them. @throws UserError */
export function checkRoutingSettings(home: Home): void {
  mayChangeRouting()
  const range = configuredExternalRange()?.range
  if (range === undefined) return
  const own = hasExternalRoute(range) ? [] : Object.values(networkInterfaces()).flatMap((all = []) => all)
  const ofHosts = (readMembership(home)?.machines ?? []).flatMap((each) => ipAddressOf(home, each) ?? [])
  const used = [...own.map(({ address }) => address), ...ofHosts].find(
    (address) => !address.includes(':') && includesAddress(range, address),
  )
  if (used !== undefined)
    throw new UserError(
      `BOREALIS_EXTERNAL_RANGE=${range} contains ${used}, which is in use: choose addresses that no machine has`,
    )
}

function mayUseForeignAddresses(): boolean {
  try {
    socketFrom(SOME_CLIENT, true).destroy()
    return true
  } catch {
    return false
  }
}

export class HostRouting {
  readonly #home: Home
  readonly #range = configuredExternalRange()?.range
  /** Why the routing is left as it is. */
  #obstacle: string | undefined
  /** The kinds of changes that this home is listed for. */
  readonly #listed = new Set<string>()
  #timer: NodeJS.Timeout | undefined
  #work: Promise<void> = Promise.resolve()

  constructor(home: Home) {
    this.#home = home
    if (!mayChangeRouting()) this.#obstacle = 'BOREALIS_ROUTING is none'
    else if (process.geteuid?.() !== 0) this.#obstacle = 'Borealis does not run as root'
  }

  /** Hosts at loopback addresses are on one machine. */
  get #hasRemoteClients(): boolean {
    const address = ownIpAddress(this.#home)
    return this.#range !== undefined || (address !== undefined && !isLocalClient(address))
  }

  /** Arranges the routing from now on, if this host has clients on other machines. Resolves when that was first tried. */
  keep(): Promise<void> {
    if (this.#timer === undefined && this.#obstacle === undefined && this.#hasRemoteClients) {
      this.#timer = setInterval(() => this.#check(), CHECK_MS).unref()
      this.#check()
    }
    return this.#work
  }

  #check(): void {
    const range = this.#range
    this.#work = this.#work.then(async () => {
      try {
        if (range !== undefined) await this.#apply(EXTERNAL_ROUTE, routingTarget(range), hasExternalRoute(range))
        await this.#apply(CLIENT_RULES, routingTarget(), hasClientRules())
      } catch (error) {
        // Other errors, such as a full disk, may pass.
        if (error instanceof SystemError) this.#obstacle = messageOf(error)
      }
    })
  }

  async #apply(kind: string, target: string, isPresent: boolean): Promise<void> {
    if (this.#obstacle !== undefined || (isPresent && this.#listed.has(kind))) return
    await openHostChanges(this.#home).apply(kind, target, (now) => (now === PRESENT ? undefined : PRESENT))
    this.#listed.add(kind)
  }

  /** Lists what is missing, for users. */
  async problems(): Promise<string[]> {
    await this.#work
    const isUntried = this.#timer === undefined && this.#obstacle === undefined
    if (isUntried || !this.#hasRemoteClients) return []
    const range = this.#range
    const advice = (commands: readonly string[]): string =>
      `${this.#obstacle === undefined ? '' : ` (${this.#obstacle})`}. As root, run: ${commands.join('; ')}`
    const substitutes = 'instances on this host see clients on other machines as 127.22.C.D'
    const problems: string[] = []
    if (range !== undefined && !hasExternalRoute(range))
      problems.push(`this host lacks the addresses of ${range}${advice([externalRouteCommand(range)])}`)
    if (!hasClientRules()) problems.push(`${substitutes}, as routing rules are missing${advice(CLIENT_RULE_COMMANDS)}`)
    if (!mayUseForeignAddresses()) problems.push(`${substitutes}, as Borealis lacks the capability CAP_NET_RAW`)
    return problems
  }

  /** Reverts the changes to the host that no other home needs. Call it after its instances have ended. */
  async release(): Promise<void> {
    if (this.#timer === undefined) return
    clearInterval(this.#timer)
    this.#timer = undefined
    await this.#work
    this.#listed.clear()
    await openHostChanges(this.#home).release()
  }
}
