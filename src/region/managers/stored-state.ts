/**
 * The control plane's state in etcd: an image, and the changesets since then (docs/spec/managers.md). The head names both. Each
 * change replaces the head on the condition that it is the expected one, so a repeated request changes nothing.
 */
import { randomUUID } from 'node:crypto'
import type { EtcdClient, EtcdEntry, Operation, Transaction, TransactionResult } from '../../system/etcd/etcd-client.ts'
import { integer, parseJson, record, text } from '../../system/text/json-fields.ts'
import { UserError } from '../../system/user-error.ts'
import { packImage, type StateImage, unpackImage } from './state-image.ts'

const FORMAT = 1

const HEAD = 'control/head'
const IMAGES = 'control/image/'
const CHANGESETS = 'control/changeset/'

const numbered = (prefix: string, number: number): string => prefix + String(number).padStart(16, '0')
const chunksOf = (image: string): string => `${IMAGES}${image}/`
/** The first key behind all that begin with a prefix, which ends with a slash. */
const endOf = (prefix: string): string => `${prefix.slice(0, -1)}0`

export interface UploadedImage {
  /** Random. */
  readonly image: string
  readonly chunks: number
}

interface Head extends UploadedImage {
  /** The number of the last changeset that the image contains. */
  readonly imageAt: number
  /** The number of the last changeset. */
  readonly last: number
}

/** Runs a transaction on the further condition that the caller may write. */
export type Transact = (transaction: Transaction) => Promise<TransactionResult>

function parseHead(value: Buffer): Head {
  const raw = record(parseJson(value.toString(), HEAD), HEAD)
  if (raw.format !== FORMAT)
    throw new UserError(
      'the state of the control plane in etcd was written by a later version of Borealis: use that one',
    )
  const count = (name: keyof Head): number => integer(raw[name], `${HEAD}.${name}`)
  return {
    image: text(raw.image, `${HEAD}.image`),
    chunks: count('chunks'),
    imageAt: count('imageAt'),
    last: count('last'),
  }
}

const formatHead = (head: Head): string => JSON.stringify({ format: FORMAT, ...head })

/** Stores the chunks of an image, to which the head does not refer yet. */
export async function uploadImage(transact: Transact, state: StateImage): Promise<UploadedImage> {
  const image = randomUUID()
  const chunks = await packImage(state)
  for (const [index, value] of chunks.entries())
    await transact({ apply: [{ put: numbered(chunksOf(image), index), value }] })
  return { image, chunks: chunks.length }
}

/** Also deletes what interrupted uploads have left. */
const deleteOtherImages = (image: string): Operation[] => [
  { deleteRange: [IMAGES, chunksOf(image)] },
  { deleteRange: [endOf(chunksOf(image)), endOf(IMAGES)] },
]

/** Replaces whatever etcd has. */
export async function replaceState(transact: Transact, state: StateImage): Promise<void> {
  const uploaded = await uploadImage(transact, state)
  const value = formatHead({ ...uploaded, imageAt: 0, last: 0 })
  await transact({ apply: [{ put: HEAD, value }, { deletePrefix: CHANGESETS }, ...deleteOtherImages(uploaded.image)] })
}

export interface ReadState {
  readonly stored: StoredState
  readonly image: StateImage
  readonly changesets: readonly Uint8Array[]
}

type Entries = readonly Pick<EtcdEntry, 'key' | 'value'>[]

/** Reads the state from the keys of a backup of etcd. @throws UserError */
export async function stateInBackup(entries: Entries): Promise<Omit<ReadState, 'stored'>> {
  const values = new Map(entries.map(({ key, value }) => [key, value]))
  const get = (key: string): Buffer => {
    const value = values.get(key)
    if (value === undefined) throw new UserError(`the backup lacks ${key}`)
    return value
  }
  const series = (prefix: string, first: number, length: number): Buffer[] =>
    Array.from({ length }, (_, i) => get(numbered(prefix, first + i)))
  const { image, chunks, imageAt, last } = parseHead(get(HEAD))
  const changesets = series(CHANGESETS, imageAt + 1, last - imageAt)
  return { image: await unpackImage(series(chunksOf(image), 0, chunks)), changesets }
}

/** Replaces the state in the keys of a backup of etcd. The head comes last. */
export async function withStateImage(entries: Entries, state: StateImage): Promise<Entries> {
  const image = randomUUID()
  const chunks = await packImage(state)
  return [
    ...entries.filter(({ key }) => ![HEAD, IMAGES, CHANGESETS].some((prefix) => key.startsWith(prefix))),
    ...chunks.map((chunk, index) => ({ key: numbered(chunksOf(image), index), value: Buffer.from(chunk) })),
    { key: HEAD, value: Buffer.from(formatHead({ image, chunks: chunks.length, imageAt: 0, last: 0 })) },
  ]
}

export class StoredState {
  readonly #transact: Transact
  #head: Head
  #headRevision: number
  /** Changes of the head run one after the other. */
  #changing: Promise<void> = Promise.resolve()

  private constructor(transact: Transact, head: Head, headRevision: number) {
    this.#transact = transact
    this.#head = head
    this.#headRevision = headRevision
  }

  /** Reads everything. The caller is the active manager, so nothing changes meanwhile. @throws UserError when keys are missing */
  static async read(etcd: EtcdClient, transact: Transact): Promise<ReadState> {
    const entry = await etcd.get(HEAD)
    if (entry === undefined)
      throw new UserError('etcd does not have the state of the control plane: restore etcd from a backup')
    const head = parseHead(entry.value)
    const readAll = async (prefix: string, first: number, count: number, limit: number): Promise<Buffer[]> => {
      const { entries } = await etcd.rangeAll({ prefix, limit })
      if (entries.length !== count || entries.some(({ key }, i) => key !== numbered(prefix, first + i)))
        throw new UserError(`the keys ${prefix} in etcd are incomplete: restore etcd from a backup`)
      return entries.map(({ value }) => value)
    }
    const [image, changesets] = await Promise.all([
      readAll(chunksOf(head.image), 0, head.chunks, 4).then(unpackImage),
      readAll(CHANGESETS, head.imageAt + 1, head.last - head.imageAt, 512),
    ])
    return { stored: new StoredState(transact, head, entry.modRevision), image, changesets }
  }

  /** The number of the last changeset that is stored. */
  get last(): number {
    return this.#head.last
  }

  append(changeset: Uint8Array): Promise<void> {
    return this.#change(
      (head) => ({ ...head, last: head.last + 1 }),
      ({ last }) => [{ put: numbered(CHANGESETS, last), value: changeset }],
    )
  }

  /** Replaces the image and the changesets up to `imageAt`. No other upload may be running. */
  useImage(uploaded: UploadedImage, imageAt: number): Promise<void> {
    return this.#change(
      ({ last }) => ({ ...uploaded, imageAt, last }),
      () => [{ deleteRange: [CHANGESETS, numbered(CHANGESETS, imageAt + 1)] }, ...deleteOtherImages(uploaded.image)],
    )
  }

  #change(next: (head: Head) => Head, operations: (next: Head) => Operation[]): Promise<void> {
    this.#changing = this.#changing.then(async () => {
      const head = next(this.#head)
      const value = formatHead(head)
      const { outcome, revision, entries } = await this.#transact({
        when: [{ key: HEAD, modRevision: this.#headRevision }],
        apply: [{ put: HEAD, value }, ...operations(head)],
        otherwise: [{ get: HEAD }],
      })
      // An earlier attempt has taken effect without an answer.
      const written = entries.find((each) => each.key === HEAD && each.value.toString() === value)
      if (outcome !== 'applied' && written === undefined) throw new Error(`${HEAD} in etcd was changed by someone else`)
      this.#head = head
      this.#headRevision = written?.modRevision ?? revision
    })
    return this.#changing
  }
}
