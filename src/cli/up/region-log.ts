/** Fills `region.log` with the output of `borealis up`, where support bundles and runbooks look for it. */
import { type BigIntStats, fstatSync, statSync } from 'node:fs'
import { type Home, logFile } from '../../host/home/home.ts'
import { copyPrintedTo, printWithTimes } from '../output/print.ts'

/** The format of systemd's `JOURNAL_STREAM`. */
const identityOf = ({ dev, ino }: BigIntStats): string => `${dev}:${ino}`

function identify(stat: () => BigIntStats): string | undefined {
  try {
    return identityOf(stat())
  } catch {
    return undefined
  }
}

/** Does nothing in a terminal or a container. Only the file gets times, as journald adds its own. */
export function keepRegionLog(home: Home): void {
  const path = logFile(home, 'region')
  const output = identify(() => fstatSync(process.stdout.fd, { bigint: true }))
  if (output === undefined) return
  if (output === identify(() => statSync(path, { bigint: true }))) printWithTimes()
  else if (output === process.env.JOURNAL_STREAM) copyPrintedTo(path)
}
