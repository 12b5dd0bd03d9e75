/**
 * Packs the homes that later versions must open: `pack.ts RELEASE [KIND...]`. `npm run release` runs it, and the tests named
 * `released-*` open the homes of all releases.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { archiveName, FIXTURES, type HomeKind } from './archive.ts'
import { packDsql } from './dsql.ts'
import { packHomeAndStore } from './home-and-store.ts'
import { packMultiMaster } from './multi-master.ts'
import { packPairedRegions } from './paired-regions.ts'
import { packRunningJobs } from './running-jobs.ts'
import { packServerless } from './serverless.ts'
import { packThreeHosts } from './three-hosts.ts'
import { packWitness } from './witness.ts'

const PACKERS: Record<HomeKind, (file: string) => Promise<void>> = {
  'home-and-store': packHomeAndStore,
  dsql: packDsql,
  'multi-master': packMultiMaster,
  serverless: packServerless,
  'paired-regions': packPairedRegions,
  'three-hosts': packThreeHosts,
  'running-jobs': packRunningJobs,
  witness: packWitness,
}

const KINDS = Object.keys(PACKERS)
const isKind = (name: string): name is HomeKind => KINDS.includes(name)

const [release, ...named] = process.argv.slice(2)
const kinds = named.length > 0 ? named : KINDS
assert(release !== undefined && kinds.every(isKind), `usage: pack.ts RELEASE [${KINDS.join('|')}]...`)
for (const kind of kinds) await PACKERS[kind](join(FIXTURES, archiveName(kind, release)))
