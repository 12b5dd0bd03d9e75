/** Notes when lines appear in the logs of hosts, on one clock: those of the hosts differ. */
import { readFileSync, statSync, watch } from 'node:fs'
import { homeAt, logFile } from '../../src/host/home/home.ts'
import { withoutTime } from '../../src/system/log-line.ts'
import type { RegionHost } from '../../test/support/hosts/hosts-region.ts'

export interface LoggedLine {
  readonly atMs: number
  readonly text: string
}

/** Follows the messages of the hosts' managers. @returns a function that ends this, and returns the lines */
export function followLogs(hosts: readonly RegionHost[]): () => LoggedLine[] {
  const lines: LoggedLine[] = []
  const watchers = hosts.map(({ home, machine }) => {
    const file = logFile(homeAt(home.root), 'region')
    let offset = statSync(file).size
    return watch(file, { persistent: false }, () => {
      const added = readFileSync(file).subarray(offset)
      offset += added.length
      for (const line of added.toString().split('\n').filter(Boolean))
        lines.push({ atMs: performance.now(), text: `${machine.name}: ${withoutTime(line)}` })
    })
  })
  return () => {
    for (const watcher of watchers) watcher.close()
    return lines
  }
}
