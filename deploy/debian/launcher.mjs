#!/opt/borealis/bin/node
// The `borealis` of the Debian package. It needs no Node on the PATH, and gives root's commands the settings of the unit.
import { existsSync } from 'node:fs'

const SETTINGS = '/etc/default/borealis'

if (process.getuid() === 0 && process.env.BOREALIS_HOME === undefined && existsSync(SETTINGS))
  process.loadEnvFile(SETTINGS)
const { handOver } = await import('/opt/borealis/lib/node_modules/borealis/scripts/setup.mjs')
handOver('src/cli/main.ts', process.argv.slice(2), { cwd: process.cwd() })
