/** Debian's MySQL in the layout of an official archive. It needs its own C library, so its programs are scripts that load it. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { selectVersion, serverRelease } from '../../../src/engine/mysql/versions/versions.ts'
import { PrivatePrograms } from '../../../src/engine/packages/private-programs.ts'
import { engineHome } from './postgres-instance.ts'

const PROGRAMS = ['usr/sbin/mysqld', 'usr/bin/mysql', 'usr/bin/mysqldump', 'usr/bin/mysql_tzinfo_to_sql']

/** Writes a program that tells this release, and otherwise runs the script. */
export function writeServer(root: string, release: string, script = 'exit 1'): void {
  mkdirSync(join(root, 'bin'), { recursive: true })
  const version = `[ "$2" = --version ] && exec echo "mysqld  Ver ${release} for Linux"`
  writeFileSync(join(root, 'bin', 'mysqld'), `#!/bin/sh\n${version}\n${script}\n`, { mode: 0o755 })
}

/** @param options of tar, such as `--xz` @returns the path of the archive, beside the folder */
export function pack(root: string, ending = 'tar', ...options: readonly string[]): string {
  execFileSync('tar', ['--create', ...options, `--file=${root}.${ending}`, basename(root)], { cwd: dirname(root) })
  return `${root}.${ending}`
}

/** @returns a new folder in `parent` with `bin`, `lib/private`, `lib/plugin` and `share` */
export async function officialLayout(parent: string): Promise<string> {
  const { folder, server } = await installMysql(engineHome, selectVersion().name, undefined)
  const root = join(parent, `mysql-${serverRelease(server)}-linux-glibc2.28-${process.arch}`)
  const { loader, libraries } = new PrivatePrograms(folder).relativePaths
  const copy = (from: string, to: string): void =>
    cpSync(join(folder, from), join(root, to), {
      recursive: true,
      verbatimSymlinks: true,
      filter: (path) => basename(path) !== 'aurora.so',
    })
  for (const each of libraries) copy(each, 'lib/private')
  copy('usr/lib/mysql/plugin', 'lib/plugin')
  copy('usr/share/mysql', 'share')
  mkdirSync(join(root, 'bin'))
  for (const path of PROGRAMS) {
    const name = basename(path)
    copy(path, `lib/programs/${name}`)
    const load = `"$lib/private/${basename(loader)}" --library-path "$lib/private" "$lib/programs/${name}"`
    writeFileSync(join(root, 'bin', name), `#!/bin/sh\nlib="\${0%/bin/*}/lib"\nexec ${load} "$@"\n`, { mode: 0o755 })
  }
  return root
}
