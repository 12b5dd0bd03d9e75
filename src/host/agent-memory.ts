/**
 * The settings of a host's zones and gateway, with which a restarted agent supervises them again without a manager. The file has no
 * secrets, and need not survive a power cut.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import type { FrontEndSettings } from '../gateway/front-end-messages.ts'
import type { BalancedEndpointSettings } from '../gateway/gateway-command.ts'
import { logWithTime } from '../system/log-line.ts'
import { messageOf } from '../system/user-error.ts'
import type { ZoneRequest } from './interface/host-agent.ts'

export interface RememberedSettings {
  readonly zones: readonly ZoneRequest[]
  /** null: the gateway does not run. */
  readonly endpoints: readonly BalancedEndpointSettings[] | null
  readonly frontEnds: readonly FrontEndSettings[]
  readonly keepsSpare: boolean
}

const FORMAT = 1
const NOTHING: RememberedSettings = { zones: [], endpoints: null, frontEnds: [], keepsSpare: true }

function read(path: string): RememberedSettings {
  try {
    const { format, ...settings } = JSON.parse(readFileSync(path, 'utf8')) as RememberedSettings & { format: number }
    return format === FORMAT ? { ...NOTHING, ...settings } : NOTHING
  } catch {
    return NOTHING
  }
}

export class AgentMemory {
  readonly #path: string
  #settings: RememberedSettings

  constructor(path: string) {
    this.#path = path
    this.#settings = read(path)
  }

  get settings(): RememberedSettings {
    return this.#settings
  }

  update(changes: Partial<RememberedSettings>): void {
    this.#settings = { ...this.#settings, ...changes }
    try {
      writeFileSync(`${this.#path}.tmp`, JSON.stringify({ format: FORMAT, ...this.#settings }), { mode: 0o600 })
      renameSync(`${this.#path}.tmp`, this.#path)
    } catch (error) {
      // Outdated endpoints would lead clients to the wrong instances.
      rmSync(this.#path, { force: true })
      logWithTime(`a restarted agent will need a manager: ${messageOf(error)}`)
    }
  }

  /** @param request undefined: the zone has stopped */
  setZone(zone: string, request: ZoneRequest | undefined): void {
    const others = this.#settings.zones.filter((each) => each.zone !== zone)
    this.update({ zones: request === undefined ? others : [...others, request] })
  }

  clear(): void {
    this.#settings = NOTHING
    rmSync(this.#path, { force: true })
  }
}
