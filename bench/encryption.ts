/** The processor time of storage nodes for an encrypted volume, and for one without encryption */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { blockNumber } from '../src/protocol/lsn.ts'
import { volumeKeyId } from '../src/protocol/volume-key.ts'
import { askZone } from '../src/storage/zone/real-zone-client.ts'
import { openFleet } from '../src/volume/tcp-fleet.ts'
import type { VolumeWriter } from '../src/volume/writing/writer.ts'
import { MemoryRegistry } from '../test/support/fakes/memory-registry.ts'
import { type StorageProcess, startStorageProcesses } from '../test/support/storage/storage-processes.ts'
import type { Bench, BenchTable } from './table.ts'

const SLICE_MS = 2500
/** The nodes acknowledge before all of them have finished. */
const REST_MS = 400
const SLICES = 12
/** The resolution of processor time in /proc is 10 ms. */
const CLOCK_STEP_US = 10_000
const BLOCK_BYTES = 8192
const PAGES = 512

interface Load {
  readonly title: string
  readonly clients: number
  /** Makes one durable change. @param n counts the changes of a client */
  change(volume: VolumeWriter, client: number, n: number): Promise<void>
}

/** Half of each page cannot be compressed. */
const pages = Array.from({ length: PAGES }, () => {
  const page = new Uint8Array(BLOCK_BYTES)
  page.set(randomBytes(BLOCK_BYTES / 2))
  return page
})
const pageAt = (n: number): Uint8Array => pages[n % PAGES] as Uint8Array

const LOADS: readonly Load[] = [
  {
    title: 'a changed byte in a page, made durable, with 8 clients',
    clients: 8,
    async change(volume, client, n) {
      const block = (n + client) % PAGES
      // The volume compares each page with the last one, which it may still have in memory.
      const page = Uint8Array.from(pageAt(block))
      const at = (n * 37) % BLOCK_BYTES
      page[at] = (page[at] ?? 0) + 1
      pages[block] = page
      await volume.write([{ block: blockNumber(block), bytes: page }])
    },
  },
  {
    title: '16 new pages, made durable together, with 2 clients',
    clients: 2,
    async change(volume, client, n) {
      const first = 1000 + ((2 * n + client) % 4000) * 16
      await volume.write(
        Array.from({ length: 16 }, (_, i) => ({ block: blockNumber(first + i), bytes: pageAt(n * 16 + i) })),
      )
    },
  },
]

function processorUs(processes: readonly StorageProcess[]): number {
  return processes.reduce((sum, { process: { pid } }) => {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? []
    return sum + (Number(fields[11]) + Number(fields[12])) * CLOCK_STEP_US
  }, 0)
}

async function runSlice({ clients, change }: Load, volume: VolumeWriter): Promise<number> {
  const endMs = performance.now() + SLICE_MS
  const counts = Array.from({ length: clients }, async (_, client) => {
    let n = 0
    for (; performance.now() < endMs; n++) {
      await change(volume, client, n)
      await volume.sync()
    }
    return n
  })
  return (await Promise.all(counts)).reduce((sum, n) => sum + n, 0)
}

export const run: Bench = async ({ args, log }) => {
  const folder = mkdtempSync(join(args[0] ?? tmpdir(), 'encryption-'))
  const registry = new MemoryRegistry()
  const { processes, stop } = await startStorageProcesses({ folder, registry })
  const fleet = openFleet(registry)
  try {
    const key = randomBytes(32)
    const id = volumeKeyId(key)
    for (const { control } of processes) await askZone(control, { do: 'keys', keys: { [id]: key.toString('base64') } })
    const create = async (keyId?: string) => fleet.volumes.open(await fleet.volumes.create(undefined, undefined, keyId))
    const sides = [
      { name: 'not encrypted', volume: await create() },
      { name: 'encrypted', volume: await create(id) },
    ]
    const tables: BenchTable[] = []
    for (const load of LOADS) {
      log(load.title)
      const totals = sides.map(() => ({ us: 0, changes: 0 }))
      for (let slice = 0; slice < SLICES; slice++)
        for (const i of slice % 2 === 0 ? [0, 1] : [1, 0]) {
          const [side, total] = [sides[i], totals[i]]
          if (side === undefined || total === undefined) continue
          const before = processorUs(processes)
          total.changes += await runSlice(load, side.volume)
          await pause(REST_MS)
          total.us += processorUs(processes) - before
        }
      tables.push({
        title: load.title,
        compared: 'two volumes on the same six nodes, in turn',
        settings: { seconds: (SLICES * SLICE_MS) / 1000, blockBytes: BLOCK_BYTES },
        columns: [
          { name: 'CPU of all nodes', unit: 'us' },
          { name: 'changes', unit: '1/s' },
        ],
        ratio: { column: 'CPU of all nodes', baseline: 'not encrypted', better: 'lower' },
        rows: sides.map(({ name }, i) => ({
          name,
          values: [
            Math.round(((totals[i]?.us ?? 0) / (totals[i]?.changes ?? 1)) * 10) / 10,
            Math.round((totals[i]?.changes ?? 0) / ((SLICES * SLICE_MS) / 1000)),
          ],
        })),
      })
    }
    return tables
  } finally {
    fleet.close()
    await stop()
    rmSync(folder, { recursive: true })
  }
}
