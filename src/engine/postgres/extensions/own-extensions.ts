/** Adds extensions that the user of the home has built or downloaded, from `<home>/extensions/17` for PostgreSQL 17. */
import { existsSync } from 'node:fs'
import { chmod, readdir, readFile, rename, stat, utimes, writeFile } from 'node:fs/promises'
import { extname, join } from 'node:path'
import { SCRIPT_SETTINGS } from '../sql/definer-settings.ts'

interface Folders {
  /** `PostgresBinaries.libraries` */
  readonly libraries: string
  /** `PostgresBinaries.extensions` */
  readonly extensions: string
}

/** Copies what is new or has changed. A running server keeps the libraries that it has loaded. */
export async function addOwnExtensions(home: string, major: number, folders: Folders): Promise<void> {
  const source = join(home, 'extensions', `${major}`)
  const targets: Readonly<Record<string, string>> = {
    '.so': folders.libraries,
    '.control': folders.extensions,
    '.sql': folders.extensions,
  }
  const scriptStart = existsSync(join(folders.extensions, 'pg_hint_plan.control')) ? SCRIPT_SETTINGS : ''
  for (const name of await readdir(source).catch(() => [])) {
    const folder = targets[extname(name)]
    if (folder === undefined) continue
    const { mtime, size } = await stat(join(source, name))
    const present = await stat(join(folder, name)).catch(() => undefined)
    const start = extname(name) === '.sql' ? scriptStart : ''
    if (present?.size === size + start.length && present.mtimeMs === mtime.getTime()) continue
    const temporary = join(folder, `.${name}.${process.pid}`)
    await writeFile(temporary, Buffer.concat([Buffer.from(start), await readFile(join(source, name))]))
    await chmod(temporary, 0o644)
    await utimes(temporary, mtime, mtime)
    await rename(temporary, join(folder, name))
  }
}
