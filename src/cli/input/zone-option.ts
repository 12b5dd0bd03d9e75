/** The option `--zone`. */
import type { RDS } from '@aws-sdk/client-rds'
import type { Home } from '../../host/home/home.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { ZONES } from '../../region/storage/storage-layout.ts'
import { UsageError, UserError } from '../../system/user-error.ts'

/** @throws UsageError */
export function parseZone(text: string | undefined): string | undefined {
  const zone = text?.trim().toLowerCase()
  if (zone === undefined || ZONES.some((each) => each === zone)) return zone
  throw new UsageError(`--zone ${text}: the value must be a, b or c`)
}

/** Returns the name that the API has for a zone: `local-1b`. */
export const availabilityZone = async (rds: RDS, zone: string | undefined): Promise<string | undefined> =>
  zone && `${await rds.config.region()}${zone}`

/** Checks that commands on the control socket obey a zone. @throws UserError for a version that would ignore it */
export async function requireZoneSupport(home: Home, zone: string | undefined): Promise<void> {
  // Both features are of the same version.
  if (zone !== undefined && (await ask(home, 'status', {})).maintenance === undefined)
    throw new UserError('--zone cannot be used now, as the region runs an older version of Borealis: upgrade all hosts')
}
