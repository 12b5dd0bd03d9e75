/**
 * Settings of the machine that a region changes and reverts when it stops: modes of folders above its home
 * (`folder-modes.ts`) and the setting for large pages (`large-pages.ts`). docs/operate/host.md#changes-to-the-host lists all
 * changes.
 *
 * Several regions may need the same change, and a region that was killed needs it until its next `up` or `down`. Therefore
 * the machine has one list, with the original value and the homes that need the change. The last home that no longer needs
 * it reverts it, unless the value was changed by others since. After a reboot no home needs earlier changes, but folders keep
 * their modes, so the list is kept as well.
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { libc } from '../../system/libc.ts'
import { BOOT_ID } from '../../system/process/process-identity.ts'
import { UserError } from '../../system/user-error.ts'

/** A kind of setting that can be changed: how it is read, written and described to users. */
export interface HostSetting {
  /** @returns undefined when it does not exist */
  read(target: string): string | undefined
  /** @throws the system's error */
  write(target: string, value: string): void
  describe(target: string, before: string, after: string): string
}

/** `kind`: selects the `HostSetting`. `target`: such as the path of a folder. */
export interface HostChange {
  readonly kind: string
  readonly target: string
  readonly before: string
  readonly after: string
}

interface ListedChange extends HostChange {
  /** The homes that need it, each with the boot id of the time when it last did. */
  readonly homes: Readonly<Record<string, string>>
}

const FORMAT = 1

interface ChangesFile {
  readonly format: typeof FORMAT
  readonly changes: readonly ListedChange[]
}

/** Exists while something is changed. Only root has access, as a process that holds its lock delays regions. */
const CHANGES_FOLDER = '/var/lib/borealis-host'

const LOCK_EX_NB = 2 | 4
const LOCK_POLL_MS = 5
/** A change takes milliseconds. */
const LOCK_MS_MAX = 10_000

export class HostChanges {
  readonly #home: string
  readonly #values: Readonly<Record<string, HostSetting>>
  readonly #folder: string
  readonly #file: string

  /** @param home the root of the region's home @param values settings by kind */
  constructor(home: string, values: Readonly<Record<string, HostSetting>>, folder = CHANGES_FOLDER) {
    this.#home = home
    this.#values = values
    this.#folder = folder
    this.#file = join(folder, 'changes.json')
  }

  #read(): readonly ListedChange[] {
    if (!existsSync(this.#file)) return []
    const { format, changes } = JSON.parse(readFileSync(this.#file, 'utf8')) as ChangesFile
    if (format !== FORMAT)
      throw new UserError(`${this.#file} has format ${format}, which only a later version can read`)
    return changes
  }

  #write(changes: readonly ListedChange[]): void {
    if (changes.length === 0) {
      rmSync(this.#folder, { recursive: true, force: true })
      return
    }
    const temporary = `${this.#file}.new`
    const content: ChangesFile = { format: FORMAT, changes }
    writeFileSync(temporary, `${JSON.stringify(content, null, 1)}\n`, { mode: 0o600, flush: true })
    renameSync(temporary, this.#file)
  }

  /** @returns undefined while another region has locked the folder, or when it has removed it */
  #lock(): number | undefined {
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 })
    const folder = openSync(this.#folder, 'r')
    const isOurs = libc.flock(folder, LOCK_EX_NB) === 0
    if (isOurs && fstatSync(folder).ino === statSync(this.#folder, { throwIfNoEntry: false })?.ino) return folder
    closeSync(folder)
    return undefined
  }

  /** Runs `body` while no other region changes anything. */
  async #locked<T>(body: () => T): Promise<T> {
    const lateMs = performance.now() + LOCK_MS_MAX
    let folder = this.#lock()
    for (; folder === undefined; folder = this.#lock()) {
      if (performance.now() > lateMs) throw new UserError(`${this.#folder} is locked by another process`)
      await pause(LOCK_POLL_MS)
    }
    try {
      return body()
    } finally {
      closeSync(folder)
    }
  }

  /** Removes homes that were deleted, or have not run since the last reboot. */
  #withoutGone(changes: readonly ListedChange[]): readonly ListedChange[] {
    const needs = ([root, boot]: [string, string]): boolean => boot === BOOT_ID && existsSync(root)
    return changes.map((each) => ({ ...each, homes: Object.fromEntries(Object.entries(each.homes).filter(needs)) }))
  }

  /** Reverts changes that no home needs, unless the value was changed by others since. @returns the remaining changes */
  #undoUnneeded(changes: readonly ListedChange[]): readonly ListedChange[] {
    return changes.filter(({ kind, target, before, after, homes }) => {
      const value = this.#values[kind]
      // A later version has made the change, and can revert it.
      if (Object.keys(homes).length > 0 || value === undefined) return true
      try {
        if (value.read(target) === after) value.write(target, before)
        return false
      } catch {
        // The next region that stops tries it again.
        return true
      }
    })
  }

  /**
   * Applies a change that this home needs from now on.
   * @param wanted the new value; undefined: the current one is fine
   * @throws the system's error when the value cannot be changed; nothing is listed then
   */
  async apply(kind: string, target: string, wanted: (now: string) => string | undefined): Promise<void> {
    const value = this.#values[kind]
    if (value === undefined) throw new Error(`unknown kind of setting: ${kind}`)
    const isFine = wanted(value.read(target) ?? '') === undefined
    if (isFine && !existsSync(this.#file)) return
    await this.#locked(() => {
      const now = value.read(target)
      if (now === undefined) return
      const all = this.#read()
      const listed = all.find((each) => each.kind === kind && each.target === target)
      const after = wanted(now)
      // The machine's own value is fine, or this home has applied the change already.
      if (after === undefined && (listed === undefined || listed.homes[this.#home] === BOOT_ID)) return
      // If others have changed the value since, theirs is the one to restore.
      const homes = { ...listed?.homes, [this.#home]: BOOT_ID }
      const change = after === undefined ? listed : { kind, target, before: now, after }
      const others = all.filter((each) => each !== listed)
      // Listed before it is applied, as this process may be killed at any time.
      this.#write([...others, { ...(change as HostChange), homes }])
      try {
        if (after !== undefined) value.write(target, after)
      } catch (error) {
        this.#write(all)
        throw error
      }
    })
  }

  /** Releases the changes that this home has needed. @returns descriptions of those that stay because other homes need them */
  async release(): Promise<readonly string[]> {
    if (!existsSync(this.#file)) return []
    return this.#locked(() => {
      const before = this.#withoutGone(this.#read())
      const ours = before.filter(({ homes }) => this.#home in homes)
      const released = before.map(({ homes: { [this.#home]: _, ...homes }, ...each }) => ({ ...each, homes }))
      const left = this.#undoUnneeded(released)
      this.#write(left)
      const isLeft = (each: HostChange): boolean =>
        left.some(({ kind, target }) => kind === each.kind && target === each.target)
      return ours.filter(isLeft).map((each) => this.#describe(each))
    })
  }

  #describe({ kind, target, before, after }: HostChange): string {
    return this.#values[kind]?.describe(target, before, after) ?? `${target}: ${before} -> ${after}`
  }

  /** Descriptions of the changes that this home needs, for users. */
  describe(): readonly string[] {
    return this.#read()
      .filter(({ homes }) => homes[this.#home] === BOOT_ID)
      .map((each) => this.#describe(each))
  }
}
