/** Checks before a region starts whether the disk of its home has enough free space. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { type CopyCount, copyRules } from '../../protocol/group.ts'
import { type NodeOptions, nodeOptionsFrom } from '../../storage/context/node-options.ts'
import { sizeText } from '../../system/text/size-text.ts'
import { UserError } from '../../system/user-error.ts'
import type { Home } from './home.ts'
import { freeBytesAt, SpaceReserve } from './space-reserve.ts'

const MIB = 1 << 20
const NODES = ['a/a1', 'a/a2', 'b/b1', 'b/b2', 'c/c1', 'c/c2']
/** The hot log has a current file and the next one. */
const FIRST_LOG_FILES = 2
/** An engine's programs, and the template that new databases are copied from. */
const ENGINE_BYTES = 128 * MIB
/** A full copy of the first database, with its log. There is one in each zone. */
const DATABASE_BYTES = 86 * MIB
/** How many copies a new home has by default. */
const DEFAULT_COPIES = 6
/** Settings, sockets, and the control plane's database. */
const START_BYTES = 8 * MIB

/** The size of a region without data, and the free space that it needs then. */
export const newRegionBytes = (
  { logFileBytes, growthReserveBytes }: NodeOptions,
  copies: CopyCount = DEFAULT_COPIES,
): number =>
  copies * FIRST_LOG_FILES * logFileBytes + copyRules(copies).zones * DATABASE_BYTES + ENGINE_BYTES + growthReserveBytes

/**
 * A region that has data needs little: it must start on a full disk, too, so that data can be deleted.
 * @param nodeSettings NAME=NUMBER
 * @param copies for a new region
 * @throws UserError that says how much is needed
 */
export function checkSpace(home: Home, nodeSettings: readonly string[], copies?: CopyCount): void {
  new SpaceReserve(home.reserve).releaseIfFull()
  const isNew = NODES.every((node) => !existsSync(join(home.zones, node)))
  const needed = isNew ? newRegionBytes(nodeOptionsFrom(nodeSettings), copies) : START_BYTES
  const free = freeBytesAt(home.region)
  if (free >= needed) return
  const what = isNew ? 'a new region needs' : 'the region needs'
  throw new UserError(
    `${home.root} has ${sizeText(free)} free, and ${what} ${sizeText(needed)}: free some space on that disk${isNew ? ', or choose another BOREALIS_HOME' : ''}`,
  )
}
