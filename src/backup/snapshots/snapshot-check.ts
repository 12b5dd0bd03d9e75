/** Reads everything that a restore would need, and verifies it. */

import type { Repository } from '../repository/repository.ts'
import { StoreError } from '../stores/store-error.ts'
import { Pace } from './pace.ts'
import { decodeChunk, decodeIndex, type SnapshotContents } from './snapshot-contents.ts'

const BYTES_PER_SECOND = 64 << 20
/** A list of every damaged object of a lost disk would be endless. */
const PROBLEMS_MAX = 10

export interface SnapshotCheck {
  readonly blocks: number
  /** Objects that are missing or damaged, at most ten. Empty: the snapshot can be restored. */
  readonly problems: readonly string[]
}

/** @throws StoreError when the store does not answer */
export async function checkSnapshot(repository: Repository, contents: SnapshotContents): Promise<SnapshotCheck> {
  const pace = new Pace(BYTES_PER_SECOND)
  const problems: string[] = []
  let blocks = 0
  /** @returns undefined for an object that is missing or damaged */
  const examine = async <T>(id: string, decode: (content: Uint8Array) => T): Promise<T | undefined> => {
    try {
      const content = await repository.readContent(id)
      await pace.spend(content.length)
      return decode(content)
    } catch (error) {
      if (!(error instanceof StoreError) || error.retryable) throw error
      problems.push(error.message)
      return undefined
    }
  }
  for (const { index } of contents.groups) {
    for (const { id } of (await examine(index, decodeIndex)) ?? []) {
      const found = await examine(id, (content) => decodeChunk(content, contents.blockBytes).length)
      blocks += found ?? 0
      if (problems.length >= PROBLEMS_MAX) return { blocks, problems }
    }
  }
  if (problems.length === 0 && blocks !== contents.blocks)
    problems.push(`the snapshot has ${blocks} blocks instead of ${contents.blocks}`)
  return { blocks, problems }
}
