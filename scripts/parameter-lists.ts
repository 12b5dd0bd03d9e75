/**
 * Writes the list of an engine version's parameters into `src/engine/parameters/parameter-lists`. Installs the engine in the home if necessary.
 *
 *   node_modules/.bin/node scripts/parameter-lists.ts HOME postgres|mysql VERSION
 */
import { writeFileSync } from 'node:fs'
import { installMysql } from '../src/engine/mysql/installation/installation.ts'
import { serverVariables } from '../src/engine/mysql/parameter-groups/variable-catalog.ts'
import { parameterListFile, parameterListText } from '../src/engine/parameters/parameter-lists.ts'
import { installPostgres } from '../src/engine/postgres/installation/binaries.ts'
import { engineParameters } from '../src/engine/postgres/parameters/parameter-catalog.ts'
import { selectVersion } from '../src/engine/postgres/versions/versions.ts'
import { engineAccount } from '../src/system/process/account.ts'

/** Defaults that name files, or the machine on which the list is written. */
const OF_MACHINE = /^\/|^\S*\.(?:log|pid)$|relay-bin/

async function mysqlList(home: string, version: string) {
  const installation = await installMysql(home, version, engineAccount())
  const variables = await serverVariables(installation)
  const parameters = variables.map((each) =>
    OF_MACHINE.test(each.defaultValue) ? { ...each, defaultValue: '' } : each,
  )
  return { name: `mysql-${installation.version.series}`, parameters }
}

async function postgresList(home: string, version: string) {
  const binaries = await installPostgres(home, selectVersion(version), engineAccount())
  return { name: `postgres-${binaries.version.major}`, parameters: await engineParameters(binaries) }
}

const [home, engine, version] = process.argv.slice(2)
if (home === undefined || version === undefined) throw new Error('arguments: HOME postgres|mysql VERSION')
const { name, parameters } = await (engine === 'mysql' ? mysqlList : postgresList)(home, version)
writeFileSync(parameterListFile(name), parameterListText(parameters))
