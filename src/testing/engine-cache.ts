/** Engines are installed once for each user, and shared by all regions of tests. */
import { chmodSync, mkdirSync, symlinkSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { enginesFolder } from '../engine/installation/engines-folder.ts'
import { reportInstallations } from '../engine/installation/installation-reports.ts'
import type { EngineKind, EngineVersion } from '../engine/interface/engine.ts'
import type { Home } from '../host/home/home.ts'
import { waitForLock } from '../system/files/folder-lock.ts'

/** The engines of root run as other users, which have no access to root's own folder. */
function cacheFolder(): string {
  const given = process.env.BOREALIS_CACHE
  if (given !== undefined && given !== '') return resolve(given)
  if (process.getuid?.() === 0) return '/var/cache/borealis'
  return join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'borealis')
}

/** Lets a new home use the engines of the cache, and installs the version that is needed. @throws EngineError */
export async function installCached(
  home: Home,
  engine: EngineKind,
  version: EngineVersion,
  onProgress: (line: string) => void,
): Promise<void> {
  const cache = cacheFolder()
  const engines = enginesFolder(cache)
  mkdirSync(engines, { recursive: true })
  if (process.getuid?.() === 0) for (const folder of [cache, engines]) chmodSync(folder, 0o755)
  symlinkSync(engines, enginesFolder(home.root))
  // Another process may be installing it.
  const endReports = reportInstallations(cache, onProgress)
  try {
    // Several test processes start at the same time: one of them downloads, the others wait.
    const lock = await waitForLock(join(cache, 'lock'))
    await engine.programs.install(home.root, version.name).finally(() => lock.release())
  } finally {
    endReports()
  }
}
