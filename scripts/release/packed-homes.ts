/** Keeps the packed homes between attempts of a release. The tests that have opened them then stay valid, too. */
import { copyFileSync, existsSync, globSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Inputs } from '../checks/inputs.ts'

export const PACKER = 'test/support/released-homes/pack.ts'

/** Puts the archives of a version into `test/fixtures`. @param pack called unless an earlier attempt had the same sources */
export async function provideHomes(root: string, version: string, pack: () => Promise<void>): Promise<void> {
  const copyArchives = (from: string, to: string): void => {
    for (const name of globSync(`*-${version}.tar.zst`, { cwd: from })) copyFileSync(join(from, name), join(to, name))
  }
  const fixtures = join(root, 'test/fixtures')
  const cache = join(root, 'node_modules/.cache', `release-${version}-homes`)
  const kept = join(cache, new Inputs(root).hashOf([PACKER]))
  if (existsSync(kept)) {
    console.log(`using the homes that an earlier attempt has packed: ${kept}`)
    copyArchives(kept, fixtures)
    return
  }
  await pack()
  rmSync(cache, { recursive: true, force: true })
  mkdirSync(`${kept}.tmp`, { recursive: true })
  copyArchives(fixtures, `${kept}.tmp`)
  renameSync(`${kept}.tmp`, kept)
}
