/** Chooses the record format of the region's writers: the newest that its storage nodes, hosts and paired regions all read. */
import { FIRST_RECORD_FORMAT } from '../../protocol/record.ts'
import { recordFormatMax } from '../../storage/zone/real-format-limit.ts'
import { readRecordFormat, writeRecordFormat } from '../../volume/fleet/record-format.ts'
import type { Registry } from '../../volume/registry/registry.ts'

/** The report of a process that may read the log; undefined while it does not respond. */
export type LogReader = { readonly recordFormat?: number } | undefined

/** An unresponsive reader keeps the format from rising, but does not lower it. */
const chooseRecordFormat = (current: number, readers: readonly LogReader[]): number =>
  Math.min(
    recordFormatMax(),
    ...readers.map((each) => (each === undefined ? current : (each.recordFormat ?? FIRST_RECORD_FORMAT))),
  )

export interface RecordFormatsOptions {
  readonly registry: Registry
  readonly hasSeveralHosts: boolean
  readonly pairedRegions: () => readonly LogReader[]
  readonly say: (line: string) => void
}

export class RecordFormats {
  /** Set by the manager. Hosts without storage nodes count too, as they may get some, or restore a backup. */
  hosts: () => readonly LogReader[]
  readonly #options: RecordFormatsOptions
  #current: number | undefined

  constructor(options: RecordFormatsOptions) {
    this.#options = options
    this.hosts = () => (options.hasSeveralHosts ? [undefined] : [])
  }

  /** Undefined until the storage nodes have been checked. */
  get current(): number | undefined {
    return this.#current
  }

  /** @param nodes the responses of `nodeCount` storage nodes */
  async update(nodes: readonly LogReader[], nodeCount: number): Promise<void> {
    const { registry, pairedRegions, say } = this.#options
    const current = this.#current ?? (await readRecordFormat(registry))
    const unresponsive = nodes.length < nodeCount ? [undefined] : []
    const format = chooseRecordFormat(current, [...nodes, ...unresponsive, ...this.hosts(), ...pairedRegions()])
    if (format !== current) {
      // A write that fails may have taken effect.
      this.#current = undefined
      await writeRecordFormat(registry, format)
    }
    if (format < Math.min(current, recordFormatMax()))
      say('a host or a paired region runs an older version: history takes more space until it is upgraded')
    this.#current = format
  }
}
