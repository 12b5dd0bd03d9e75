import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { ownPluginOptions } from '../../../src/engine/mysql/installation/own-plugins.ts'
import { engineHome } from './postgres-instance.ts'

/** Installs MySQL for an ordinary user's home. The first start adds Borealis's plugins, which that user could not write. */
export async function mysqlWithPlugins(build: string) {
  const installation = await installMysql(engineHome, build, undefined)
  await ownPluginOptions(installation, 'any')
  return installation
}
