/** The file server's part of a promotion in place (docs/spec/promotion.md). */
import type { FileRules } from '../../engine/interface/file-rules.ts'
import type { PromotionPlan } from '../../engine/interface/promotion-plan.ts'
import { type FileOperations, ROOT_INO } from '../../filesystem/interface/file-operations.ts'
import { RealFile } from '../../storage/disk/real-file.ts'
import { BlockCipher } from '../../system/crypto/block-cipher.ts'
import { VolumeDataFiles } from '../files/data-files.ts'
import { openScratchFile } from '../resources/instance-folder.ts'
import { newLocalKeys } from '../resources/temporary-mount.ts'
import { type Carried, carryOver } from './promotion/carry-over.ts'
import { FirstCheckpoint } from './promotion/first-checkpoint.ts'
import { NodeMap } from './promotion/node-map.ts'
import { PromotedFiles } from './promotion/promoted-files.ts'
import type { ServedFiles, ServedVolume } from './served-files.ts'
import { openWriter } from './writer-files.ts'

export interface OpenedVolume {
  readonly writer: ServedFiles
  readonly volume: FileOperations
  readonly shown: PromotedFiles
  readonly nodes: NodeMap
  readonly rules: FileRules
  readonly plan: PromotionPlan
}

/** Fences the writer, and reads its log. The reader's files are still served. @throws Error with the condition that is not met */
export async function openForPromotion(reader: ServedFiles, served: ServedVolume): Promise<OpenedVolume> {
  const { promotion } = served.rules
  if (promotion === undefined) throw new Error('the engine does not support it')
  if (reader.overlay === undefined) throw new Error('the cluster was being restored when the reader started')
  const rules: FileRules = {
    ...served.rules,
    ruleOf: (path, type) => ({ ...served.rules.ruleOf(path, type), writeIsDurable: promotion.isLog(path) }),
  }
  // The supervisor's scratch file contains the overlay.
  const { fd, bytesMax } = openScratchFile(served.folder)
  const cipher = new BlockCipher(Buffer.from(newLocalKeys().scratch, 'base64'))
  const scratch = { file: new RealFile('the scratch file', fd), bytesMax, cipher }
  const nodes = new NodeMap()
  const opened = Promise.withResolvers<Pick<OpenedVolume, 'volume' | 'shown'>>()
  const writer = await openWriter({ ...served, rules, scratch, left: undefined }, (volume) => {
    const shown = new PromotedFiles(volume, nodes)
    opened.resolve({ volume, shown })
    return shown
  })
  const { volume, shown } = await opened.promise
  nodes.add(reader.overlay.files.getattr(ROOT_INO), volume.getattr(ROOT_INO))
  return { writer, volume, shown, nodes, rules, plan: await promotion.plan(new VolumeDataFiles(volume)) }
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
