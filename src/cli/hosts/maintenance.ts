/** `borealis maintenance`: turns maintenance mode on and off, for the region or one host. */
import { parseDurationMs } from '../../cluster/volumes/history-time.ts'
import { targetText } from '../../control/interface/maintenance-commands.ts'
import type { Home } from '../../host/home/home.ts'
import {
  MAINTENANCE_HOURS_MAX,
  MAINTENANCE_MS_MAX,
  MAINTENANCE_MS_MIN,
} from '../../records/machines/maintenance-records.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { UsageError } from '../../system/user-error.ts'
import type { definition } from '../definitions/maintenance.ts'
import { parseName } from '../input/typed-values.ts'
import { COMMAND } from '../output/command-name.ts'
import { print } from '../output/print.ts'
import { maintenanceText } from '../status/maintenance-text.ts'
import type { Inputs } from '../usage/definition.ts'

type Input = Inputs<typeof definition>

/** @throws UsageError */
function parseDuration(text: string): number {
  const typed = text.trim().toLowerCase()
  const ms = typed.endsWith('ago') ? undefined : parseDurationMs(typed)
  if (ms !== undefined && ms >= MAINTENANCE_MS_MIN && ms <= MAINTENANCE_MS_MAX) return Math.round(ms)
  throw new UsageError(`--for ${text}: the value must be a duration from 1s to ${MAINTENANCE_HOURS_MAX}h, such as 30m`)
}

const parseHost = (host: string | undefined): string | null => (host === undefined ? null : parseName(host))

async function on(home: Home, { values }: Input['on']): Promise<void> {
  const request = { host: parseHost(values.host), durationMs: parseDuration(values.for) }
  const { writers, ...period } = await ask(home, 'startMaintenance', request)
  print(maintenanceText(period))
  if (period.host !== null && writers.length > 0)
    print(`writers on ${period.host}: ${writers.join(', ')}; before it goes down, use ${COMMAND} failover CLUSTER`)
}

async function off(home: Home, { values }: Input['off']): Promise<void> {
  const { host, wasOn, remaining } = await ask(home, 'endMaintenance', { host: parseHost(values.host) })
  print(`maintenance mode ${wasOn ? 'is off' : 'was not on'} for ${targetText(host)}`)
  for (const period of remaining) print(maintenanceText(period))
}

async function list(home: Home, { values }: Input['list']): Promise<void> {
  const { maintenance = [] } = await ask(home, 'status', {})
  if (values.json) print(JSON.stringify(maintenance, undefined, 2))
  else print(maintenance.map(maintenanceText).join('\n') || 'maintenance mode is off')
}

export const subcommands = { on, off, list }
