/** The file server's part of a promotion in place (docs/spec/promotion.md). */
import type { FileRules } from '../../engine/interface/file-rules.ts'
import type { PromotionPlan } from '../../engine/interface/promotion-plan.ts'
import { type FileOperations, ROOT_INO } from '../../filesystem/interface/file-operations.ts'
import { VolumeDataFiles } from '../files/data-files.ts'
import { type Carried, carryOver } from './promotion/carry-over.ts'
import { FirstCheckpoint } from './promotion/first-checkpoint.ts'
import { NodeMap } from './promotion/node-map.ts'
import { PromotedFiles } from './promotion/promoted-files.ts'
import type { ServedFiles, ServedVolume } from './served-files.ts'
import { openWriter } from './writer-files.ts'

export interface PromotedWriter {
  readonly writer: ServedFiles
  readonly volume: FileOperations
  readonly shown: PromotedFiles
  readonly nodes: NodeMap
  readonly rules: FileRules
}

export interface OpenedVolume extends PromotedWriter {
  readonly plan: PromotionPlan
}

/** Opens the volume under a reader's inode numbers: for its promotion, and in each later file server. */
export async function openPromoted(served: ServedVolume): Promise<PromotedWriter> {
  const { promotion } = served.rules
  if (promotion === undefined) throw new Error('the engine does not support it')
  const rules: FileRules = {
    ...served.rules,
    ruleOf: (path, type) => ({ ...served.rules.ruleOf(path, type), writeIsDurable: promotion.isLog(path) }),
  }
  const nodes = new NodeMap(served.left?.nodes)
  const opened = Promise.withResolvers<Pick<PromotedWriter, 'volume' | 'shown'>>()
  const writer = await openWriter({ ...served, rules }, (volume) => {
    const shown = new PromotedFiles(volume, nodes)
    opened.resolve({ volume, shown })
    return shown
  })
  return { writer, nodes, rules, ...(await opened.promise) }
}

/** Fences the writer, and reads its log. The reader's files are still served. @throws Error with the condition that is not met */
export async function openForPromotion(reader: ServedFiles, served: ServedVolume): Promise<OpenedVolume> {
  if (reader.overlay === undefined) throw new Error('the cluster was being restored when the reader started')
  const opened = await openPromoted({ ...served, left: undefined })
  const { volume, nodes, rules } = opened
  nodes.add(reader.overlay.files.getattr(ROOT_INO), volume.getattr(ROOT_INO))
  const plan = await rules.promotion!.plan(new VolumeDataFiles(volume), new VolumeDataFiles(reader.overlay.files))
  return { ...opened, plan }
}

/**
 * Makes the writer's files continue the reader's, which must have replayed the whole log. No request may be served meanwhile.
 * @param onCheckpoint called after the first checkpoint, when the reader's files can be closed
 */
export async function switchFiles(
  { overlay }: ServedFiles,
  { writer, volume, shown, nodes, rules, plan }: OpenedVolume,
  onCheckpoint: () => void,
): Promise<Carried> {
  const pageBytesOf = (path: string) => rules.ruleOf(path, 'file').pageBytes
  const carried = await carryOver({ reader: overlay!, volume, nodes, plan, pageBytesOf })
  shown.firstCheckpoint = new FirstCheckpoint(overlay!.files, volume, plan, carried)
  void shown.firstCheckpoint.ended.then(() => {
    shown.firstCheckpoint = undefined
    onCheckpoint()
  })
  writer.files.lookUpAll()
  return carried
}
