/** Copies a snapshot into the backups of another region, which have another key. Chunks that exist there already are not written. */

import type { ContentIds, Repository } from '../repository/repository.ts'
import { Pace } from './pace.ts'
import { type Chunk, decodeIndex, encodeIndex, type GroupContents, type SnapshotContents } from './snapshot-contents.ts'
import { checkComplete } from './snapshot-upload.ts'

const BYTES_PER_SECOND = 64 << 20

export interface CopyOptions {
  readonly signal: AbortSignal
  /** @param fraction from 0 to 1 */
  readonly onProgress: (fraction: number) => void
}

/** @returns the contents with the ids that they have in the target @throws StoreError */
export async function copySnapshot(
  source: Repository,
  target: Repository,
  contents: SnapshotContents,
  { signal, onProgress }: CopyOptions,
): Promise<SnapshotContents> {
  const pace = new Pace(BYTES_PER_SECOND)
  const present = await target.listContent()
  const used: ContentIds = new Set()
  const groups: GroupContents[] = []
  let blocks = 0
  for (const { group, index } of contents.groups) {
    const chunks: Chunk[] = []
    for (const chunk of decodeIndex(await source.readContent(index))) {
      signal.throwIfAborted()
      const content = await source.readContent(chunk.id)
      const id = await target.writeContent(content, present)
      await pace.spend(content.length)
      chunks.push({ ...chunk, id })
      used.add(id)
      blocks += chunk.blocks
      onProgress(blocks / contents.blocks)
    }
    const copied = await target.writeContent(encodeIndex(chunks), present)
    groups.push({ group, index: copied })
    used.add(copied)
  }
  signal.throwIfAborted()
  await checkComplete(target, used)
  return { ...contents, groups }
}
