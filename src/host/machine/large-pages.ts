/**
 * Gives engines shared memory in pages of 2 MiB. Each session is a process, and has a page fault for every page of the
 * buffers that it accesses for the first time: with pages of 4 KiB, that can be half of the processor time of short queries.
 * Linux has one setting for all shared memory, and its default is `never`. The region changes it while it runs, if it has the
 * permission (docs/operate/host.md#huge-pages).
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { HostChanges, HostSetting } from './host-changes.ts'

export const LARGE_PAGES = 'large-pages'
const SETTING = '/sys/kernel/mm/transparent_hugepage/shmem_enabled'
/** Large pages for memory that is large enough to fill them. */
const WANTED = 'within_size'
const DEFAULT = 'never'

export const largePages: HostSetting = {
  /** The file lists all values, with the current one in brackets. */
  read: (setting) => /\[(\w+)\]/.exec(readFileSync(setting, 'utf8'))?.[1],
  write: (setting, value) => writeFileSync(setting, value),
  describe: (setting, before, after) => `${setting}: ${after} instead of ${before}, so that queries take less CPU time`,
}

export class LargePages {
  readonly #changes: HostChanges
  readonly #say: (line: string) => void
  readonly #setting: string
  #hasReported = false

  /** @param say called once, if the setting cannot be changed */
  constructor(changes: HostChanges, say: (line: string) => void, setting = SETTING) {
    this.#changes = changes
    this.#say = say
    this.#setting = setting
  }

  /**
   * Enables large pages. Call it before each start of an engine, as other programs may have reset the setting. Values other
   * than the default are kept.
   */
  async enable(): Promise<void> {
    if (process.env.BOREALIS_LARGE_PAGES === 'none') return
    try {
      await this.#changes.apply(LARGE_PAGES, this.#setting, (now) => (now === DEFAULT ? WANTED : undefined))
    } catch {
      if (!this.#hasReported)
        this.#say(`queries would take less CPU time after: echo ${WANTED} | sudo tee ${this.#setting}`)
      this.#hasReported = true
    }
  }
}

/** Reverts the change of the first release. @param note the file by which that marked the change */
export function revertEarlierVersion(note: string, setting = SETTING): void {
  if (!existsSync(note)) return
  try {
    if (largePages.read(setting) === WANTED) writeFileSync(setting, DEFAULT)
  } catch {
    // Without the permission, the setting stays as it is.
  }
  rmSync(note, { force: true })
}
