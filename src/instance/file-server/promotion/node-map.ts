/**
 * Translates between the kernel's nodes and the volume's inodes after a promotion in place. The kernel remembers the reader's inode
 * numbers and generations, and the volume has others for the same paths.
 */
import { type Attributes, type Ino, ino } from '../../../filesystem/interface/file-operations.ts'
import type { SavedPair } from '../../files/volume-files.ts'

/** Added to inodes that the reader did not have. Those of the volume and of its scratch directories are lower. */
const NEW_NODES = 2 ** 44

/** A path, in the reader's files and in the volume. */
export interface Pair {
  readonly reader: Pick<Attributes, 'ino' | 'generation'>
  readonly volume: Pick<Attributes, 'ino' | 'generation'>
}

const identityOf = ({ ino, generation }: Pair['reader']) => ({ ino, generation })

export class NodeMap {
  readonly #byNode = new Map<Ino, Pair>()
  readonly #byInode = new Map<Ino, Pair>()

  /** @param saved the result of `save` in the previous file server */
  constructor(saved: readonly SavedPair[] = []) {
    for (const [node, nodeGeneration, inode, generation] of saved)
      this.add({ ino: node, generation: nodeGeneration }, { ino: inode, generation })
  }

  save(): SavedPair[] {
    const pairs = [...this.#byInode.values()]
    return pairs.map(({ reader, volume }) => [reader.ino, reader.generation, volume.ino, volume.generation])
  }

  add(reader: Pair['reader'], volume: Pair['volume']): Pair {
    const pair = { reader: identityOf(reader), volume: identityOf(volume) }
    this.#byNode.set(reader.ino, pair)
    this.#byInode.set(volume.ino, pair)
    return pair
  }

  /** Hot path. @returns undefined for a file that only the reader has */
  inodeOf(node: Ino): Ino | undefined {
    return node >= NEW_NODES ? ino(node - NEW_NODES) : this.#byNode.get(node)?.volume.ino
  }

  nodeOf(inode: Ino): Ino {
    return this.#byInode.get(inode)?.reader.ino ?? ino(inode + NEW_NODES)
  }

  /** Returns attributes of the volume for the kernel. Each new file must pass here, as it may have the number of a removed one. */
  show(attributes: Attributes): Attributes {
    const pair = this.#byInode.get(attributes.ino)
    if (pair?.volume.generation === attributes.generation) return { ...attributes, ...pair.reader }
    if (pair !== undefined) {
      this.#byNode.delete(pair.reader.ino)
      this.#byInode.delete(pair.volume.ino)
    }
    return { ...attributes, ino: ino(attributes.ino + NEW_NODES) }
  }
}
