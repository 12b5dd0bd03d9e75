/** Reads which replication slots a data directory contains, while no server uses it. */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'

/** `ReplicationSlotOnDisk.slotdata.database` and `.persistency` of slot.c, at the same offsets in 14 to 18. */
const DATABASE_AT = 80
const PERSISTENCY_AT = 84
const PERSISTENT = 0

export interface StoredSlot {
  readonly name: string
  readonly isLogical: boolean
}

/** @returns the slots that survive the next start. The engine reports those whose files are damaged. */
export async function storedSlots(directory: string): Promise<readonly StoredSlot[]> {
  const folder = join(directory, 'pg_replslot')
  const slots: StoredSlot[] = []
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    const { name } = entry
    // A slot has this suffix while it is created or dropped.
    if (!entry.isDirectory() || name.endsWith('.tmp')) continue
    const state = await readFile(join(folder, name, 'state'))
    if (state.length < PERSISTENCY_AT + 4 || state.readInt32LE(PERSISTENCY_AT) !== PERSISTENT) continue
    slots.push({ name, isLogical: state.readUInt32LE(DATABASE_AT) !== 0 })
  }
  return slots
}
