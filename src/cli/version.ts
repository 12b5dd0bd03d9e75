/** `borealis --version`. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { print } from './print.ts'

export async function run(): Promise<void> {
  const manifest = readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8')
  print(`borealis ${(JSON.parse(manifest) as { version: string }).version}`)
}
