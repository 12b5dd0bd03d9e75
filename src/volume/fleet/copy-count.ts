/** The number of copies that a region's volumes have, in the registry. Without a record there are six. */
import { type CopyCount, isCopyCount } from '../../protocol/group.ts'
import { fields, integer, invalidField } from '../../system/text/json-fields.ts'
import { parseRecord } from '../records/record-fields.ts'
import { type Registry, update } from '../registry/registry.ts'

export const COPY_COUNT_KEY = 'copies'
const FORMAT = 1
const DEFAULT_COPIES = 6

/** @throws VolumeError `Corrupt`, `UnsupportedFormat` */
export const parseCopyCount = (json: string): CopyCount =>
  parseRecord(json, 'copies', FORMAT, (document) => {
    const raw = fields(document, 'copies', ['format', 'copies'])
    const copies = integer(raw.copies, 'copies.copies')
    return isCopyCount(copies) ? copies : invalidField('copies.copies', '1, 3 or 6')
  })

/** @throws VolumeError `Corrupt`, `UnsupportedFormat` */
export async function readCopyCount(registry: Registry): Promise<CopyCount> {
  const cell = await registry.get(COPY_COUNT_KEY)
  return cell === undefined ? DEFAULT_COPIES : parseCopyCount(cell.value)
}

/** Applies to new protection groups at once, and to the others when `FleetHealth` has changed them. */
export async function writeCopyCount(registry: Registry, copies: CopyCount): Promise<void> {
  await update(registry, COPY_COUNT_KEY, () => JSON.stringify({ format: FORMAT, copies }))
}
