/** Installs the distribution's HAProxy and keepalived, and reads their configurations from the manual. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { engineHome } from '../engines/postgres-instance.ts'
import { installPackage } from './ip-program.ts'

export type BalancerProgram = 'haproxy' | 'keepalived'

const PAGE = join(import.meta.dirname, '../../../docs/operate/load-balancers.md')

/** @returns the command line @throws EngineError when it cannot be installed */
export async function installBalancer(name: BalancerProgram): Promise<readonly [string, ...string[]]> {
  return (await installPackage(name, join(enginesFolder(engineHome), name))).command(`usr/sbin/${name}`)
}

/** Returns the page's block, with only its network replaced by that of the tests. */
export function documentedConfiguration(name: BalancerProgram): string {
  const [, block] = new RegExp(`^\`\`\`${name}\n(.*?)^\`\`\``, 'ms').exec(readFileSync(PAGE, 'utf8')) ?? []
  return (block ?? assert.fail(`the page has no configuration for ${name}`)).replaceAll('10.0.0.', '10.66.0.')
}
