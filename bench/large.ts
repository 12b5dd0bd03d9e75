/** Scans, bulk writes and DDL with tables larger than the buffers, on the six-copy volume and on ext4. */
import { chownSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { homeAt } from '../src/host/home/home.ts'
import { openHostChanges } from '../src/host/machine/host-change-kinds.ts'
import { LargePages } from '../src/host/machine/large-pages.ts'
import { engineAccount } from '../src/system/process/account.ts'
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { whenWeEnd } from '../test/support/harness/child-processes.ts'
import { type Measurement, measure } from './large/measurements.ts'
import { type Operation, schemaOperations, tableOperations } from './large/operations.ts'
import { type Settings, settingsOf } from './large/settings.ts'
import { operationsTable, processorTable } from './large/tables.ts'
import type { Side } from './pgbench/side.ts'
import { ask, withSides } from './pgbench/sides.ts'
import type { Bench, BenchTable } from './table.ts'

/** The first operation creates the table that the others use. */
const isWanted = ({ only }: Settings, { name }: Operation, index: number): boolean =>
  index === 0 || only.length === 0 || only.some((part) => name.toLowerCase().includes(part.toLowerCase()))

async function measureTable(sides: readonly Side[], settings: Settings, size: number): Promise<BenchTable[]> {
  const shared = join(settings.folder, 'shared')
  mkdirSync(shared, { recursive: true })
  const account = engineAccount()
  if (account !== undefined) chownSync(shared, account.uid, account.gid)
  const copyFile = join(shared, 'rows')
  const measurements: Measurement[] = []
  const operations = tableOperations(size * settings.buffersBytes, copyFile)
  for (const operation of operations.filter((each, index) => isWanted(settings, each, index))) {
    if (operation.name === 'COPY FROM') {
      await ask(sides[0]!.reach, `COPY large TO '${copyFile}'`)
      for (const { reach } of sides) await ask(reach, 'CREATE TABLE copied (LIKE large)')
    }
    measurements.push(await measure(sides, settings, operation))
  }
  const [{ blocks = 0 } = {}] = await ask(sides[0]!.reach, `SELECT pg_relation_size('large') / 8192 AS blocks`)
  for (const { reach } of sides) await ask(reach, 'DROP TABLE large')
  const title = `a table ${size} times as large as the buffers`
  return [operationsTable(title, measurements, settings), processorTable(title, measurements, Number(blocks), settings)]
}

async function measureSchema(sides: readonly Side[], settings: Settings): Promise<BenchTable[]> {
  const measurements: Measurement[] = []
  for (const operation of schemaOperations(settings)) {
    if (isWanted(settings, operation, 1)) measurements.push(await measure(sides, settings, operation))
  }
  return measurements.length === 0 ? [] : [operationsTable('DDL', measurements, settings)]
}

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  const settings = settingsOf(args, log)
  // As a region has them; then both sides use them.
  const changes = openHostChanges(homeAt(settings.folder))
  whenWeEnd(() => void changes.release())
  await new LargePages(changes, log).enable()
  return withSides(['ext4', 'volume'], settings, 0, async (sides) => {
    const tables = await measureSchema(sides, settings)
    for (const size of settings.sizes) tables.push(...(await measureTable(sides, settings, size)))
    return tables
  })
}
