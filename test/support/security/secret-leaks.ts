/** Searches for secrets of a region in places that other users can read, and in copies of its home. */
import { type Dirent, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { RegionHome } from '../region/region-home.ts'

/** Excluded: data of volumes, programs, and files that other processes serve. */
const EXCLUDED = ['zones', 'engines', 'mount', 'temporary', 'scratch']

function* filesIn(folder: string): Generator<string> {
  let entries: Dirent[] = []
  try {
    entries = readdirSync(folder, { withFileTypes: true })
  } catch {
    // The file was removed meanwhile.
  }
  for (const entry of entries) {
    const path = join(folder, entry.name)
    if (entry.isDirectory() && !EXCLUDED.includes(entry.name)) yield* filesIn(path)
    if (entry.isFile()) yield path
  }
}

const textOf = (path: string): string => {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}

/** Links to the keys of engines, which are encrypted on the disk. */
const engineKeys = (home: RegionHome): string[] => {
  const instances = join(home.root, 'instances')
  return readdirSync(instances).flatMap((name) =>
    ['server.key', 'reader.key'].map((key) => join(instances, name, 'run', key)),
  )
}

/** The lines of private keys; part of each line is unique to the key. */
export const privateKeys = (home: RegionHome): string[] =>
  [...filesIn(home.root), ...engineKeys(home)].flatMap((path) =>
    [...textOf(path).matchAll(/PRIVATE KEY-----(?:\\n|\n)[A-Za-z0-9+/]{64}(?:\\n|\n)([A-Za-z0-9+/]{64})/g)].map(
      ([, line = '']) => line,
    ),
  )

/**
 * What someone finds who copies the home, and does not have the root key.
 * @returns the files that contain one of the secrets
 */
export const filesWith = (home: RegionHome, secrets: readonly string[]): string[] =>
  [...filesIn(home.root)].filter((path) => {
    const text = textOf(path)
    return secrets.some((secret) => text.includes(secret))
  })

/** Texts by place: arguments and environments of all processes, and logs. */
export function openPlaces(home: RegionHome): Map<string, string> {
  const places = new Map<string, string>()
  for (const pid of home.processes()) {
    for (const name of ['cmdline', 'environ']) places.set(`/proc/${pid}/${name}`, textOf(`/proc/${pid}/${name}`))
  }
  for (const path of filesIn(home.root)) {
    const isLog = /\/logs\//.test(path)
    // Files that other users can read, and logs, which users may share.
    if (isLog || (statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & 0o077) places.set(path, textOf(path))
  }
  return places
}
