/** The scripts that start the programs of Debian's build with the loader, the libraries and the data of their installation. */
import { randomUUID } from 'node:crypto'
import { chmod, mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { PrivatePrograms } from '../../packages/private-programs.ts'
import type { PostgresVersion } from '../versions/versions.ts'
import { LINKS } from './extension-packages.ts'

export const LOCALES = 'usr/lib/locale'

export const programFolder = ({ major }: PostgresVersion): string => `usr/lib/postgresql/${major}/bin`

/** The server shows what a process does in place of its path, which must be long enough for the name of an instance. */
const TITLE_ROOM = './'.repeat(80)

const SERVER_PROGRAMS = ['initdb', 'postgres']
/** Client programs use the locales and settings of the user. @param libraries the folder of the C library */
const serverEnvironment = (libraries: string): string => `export LOCPATH="$root/${LOCALES}" OPENSSL_CONF=/dev/null
export PROJ_DATA="$root/usr/share/proj" GDAL_DATA="$root/usr/share/gdal"
export PERL5LIB="$root/${LINKS.perlLibraries}:$root/${LINKS.perlModules}" TCL_LIBRARY="$root/${LINKS.tclScripts}"
export MARIADB_PLUGIN_DIR="$root/${LINKS.mysqlPlugins}" GCONV_PATH="$root/${libraries}/gconv"
`

/**
 * PostgreSQL's programs start each other by their paths, and find their other files from there. So each path is a script that
 * starts the program with the loader, the libraries and the data of this installation.
 */
const launcher = (name: string, loader: string, libraries: readonly string[]): string => `#!/bin/sh
root=\${0%/usr/lib/postgresql/*}
bin=\${0%/*}
${SERVER_PROGRAMS.includes(name) ? serverEnvironment(libraries[0] ?? '') : ''}exec "$root/${loader}" --inhibit-cache --library-path "${libraries.map((each) => `$root/${each}`).join(':')}" \\
  --argv0 "$bin/${name === 'postgres' ? TITLE_ROOM : ''}${name}" "$bin/../programs/${name}" "$@"
`

/** The program that PostgreSQL asks for the names of locales when a database is created: the host's would list others. */
const LOCALE_PROGRAM = `#!/bin/sh
ls "$LOCPATH"
`

/** Folders of libraries to which scripts of their packages would make links. */
const ALTERNATIVES = ['blas', 'lapack']

/** Folders in which later packages have libraries. */
const laterLibraries = (libraries: readonly string[]): readonly string[] => [
  ...libraries.flatMap((each) => ALTERNATIVES.map((name) => join(each, name))),
  'usr/lib',
]

/** Replaces a script atomically, as it may be starting. */
async function writeScript(path: string, content: string): Promise<void> {
  if ((await readFile(path, 'utf8').catch(() => undefined)) === content) return
  const temporary = `${path}.${randomUUID()}`
  await writeFile(temporary, content, { flush: true })
  await chmod(temporary, 0o755)
  await rename(temporary, path)
}

async function writeLaunchers(prefix: string, version: PostgresVersion, names: readonly string[]): Promise<void> {
  const { loader, libraries } = new PrivatePrograms(prefix).relativePaths
  const all = [...libraries, ...laterLibraries(libraries)]
  for (const name of names) await writeScript(join(prefix, programFolder(version), name), launcher(name, loader, all))
}

export async function addLaunchers(prefix: string, version: PostgresVersion): Promise<void> {
  const folder = join(prefix, programFolder(version))
  await rename(folder, join(folder, '..', 'programs'))
  await mkdir(folder)
  // The loader does not look again into a folder that was missing when the server started.
  for (const each of laterLibraries(new PrivatePrograms(prefix).relativePaths.libraries))
    await mkdir(join(prefix, each), { recursive: true })
  await writeLaunchers(prefix, version, await readdir(join(folder, '..', 'programs')))
  await writeScript(join(folder, 'locale'), LOCALE_PROGRAM)
}

/** Gives the server of an installation by an earlier version of Borealis the present environment. */
export const updateLaunchers = (prefix: string, version: PostgresVersion): Promise<void> =>
  writeLaunchers(prefix, version, SERVER_PROGRAMS)
